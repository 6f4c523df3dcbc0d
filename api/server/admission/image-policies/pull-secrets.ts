/** Finds the registry credentials that a task's node would use, all within the task's namespace. */
import { messageOf } from '../../../../lib/errors.ts';
import { defaultAccount, names } from '../../../kinds/names.ts';
import type { Secret, ServiceAccount } from '../../../kinds/resources.ts';
import type { TaskSpec } from '../../../kinds/tasks/task.ts';
import type { Credential } from '../../../registry/credentials.ts';
import { dockerConfigKeys, loginsInSecret } from '../../../registry/docker-config.ts';
import type { WatchCache } from '../../watch/watch-cache.ts';

export interface PullSecrets {
  logins: Credential[];
  /** Describes the referenced objects that are missing or unusable. */
  problems: string[];
}

export function pullSecretsOf(cache: WatchCache, namespace: string, spec: TaskSpec): PullSecrets {
  const { serviceAccountName, imagePullSecrets: own = [] } = spec;
  const account = cache
    .kind(names.ServiceAccount)
    .get(`${namespace}/${serviceAccountName || defaultAccount}`)
    ?.parse<ServiceAccount>();
  const found: PullSecrets = { logins: [], problems: [] };
  if (!account && serviceAccountName && serviceAccountName !== defaultAccount)
    found.problems.push(`ServiceAccount "${serviceAccountName}" does not exist`);
  for (const { name } of own.length > 0 ? own : (account?.imagePullSecrets ?? []))
    try {
      found.logins.push(...loginsIn(cache.kind(names.Secret).get(`${namespace}/${name}`)?.parse<Secret>()));
    } catch (error) {
      found.problems.push(`Secret "${name}" ${messageOf(error)}`);
    }
  return found;
}

function loginsIn(secret: Secret | undefined): Credential[] {
  if (!secret) throw new Error('does not exist');
  const [config] = dockerConfigKeys.flatMap((key) => secret.data?.[key] ?? []);
  if (config === undefined) throw new Error(`has no key ${dockerConfigKeys[0]}`);
  return loginsInSecret(Buffer.from(config, 'base64').toString());
}
