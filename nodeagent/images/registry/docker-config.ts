/**
 * Docker's configuration files (`{"auths": {"host/path": {"auth": "…"}}}`), from Secrets of type
 * kubernetes.io/dockerconfigjson and from the node's own file. Pure.
 */

import { messageOf } from '../../../lib/errors.ts';
import { type Credential, credentialOf, type LoginFields } from './credentials.ts';

export const dockerConfigKeys: readonly string[] = ['.dockerconfigjson', '.dockercfg'];

export interface DockerConfig {
  logins: Credential[];
  /** Programs that keep logins outside the file: for one host each, and for all others. */
  helpers: { byHost: Readonly<Record<string, string>>; other?: string };
}

/** Throws an Error that says what is wrong, without showing any of it. */
export function parseDockerConfig(text: string): DockerConfig {
  const config = asRecord(parsed(text), 'is no Docker configuration');
  // The old form (.dockercfg) is the table itself.
  const isOld = !['auths', 'credsStore', 'credHelpers'].some((field) => field in config);
  const auths = asRecord(isOld ? config : (config['auths'] ?? {}), 'has no auths');
  const logins = Object.entries(auths).flatMap(([server, entry]) => {
    if (typeof entry !== 'object' || entry === null) return [];
    try {
      return credentialOf(server, entry as LoginFields) ?? [];
    } catch (error) {
      throw new Error(`auths[${server}] ${messageOf(error)}`);
    }
  });
  const byHost = asRecord(config['credHelpers'] ?? {}, 'has no table of credHelpers');
  const { credsStore } = config;
  return {
    logins,
    helpers: {
      byHost: Object.fromEntries(Object.entries(byHost).map(([host, name]) => [host, String(name)])),
      ...(typeof credsStore === 'string' && credsStore !== '' ? { other: credsStore } : {}),
    },
  };
}

/** The logins that a pull secret holds: nobody's programs are run for it. Throws an Error as above. */
export function loginsInSecret(text: string): Credential[] {
  const { logins, helpers } = parseDockerConfig(text);
  const elsewhere = [...new Set([...Object.values(helpers.byHost), helpers.other ?? []].flat())];
  if (logins.length > 0 || elsewhere.length === 0) return logins;
  throw new Error(
    `has no login: they are in the credential store ${JSON.stringify(elsewhere[0])} of the machine it was made on; kubectl create secret docker-registry makes one that has`,
  );
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new Error('is no JSON');
  }
}

function asRecord(value: unknown, problem: string): Record<string, unknown> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value))
    return value as Record<string, unknown>;
  throw new Error(problem);
}
