/**
 * Writes the Secret that a data task mounts. It has the target's credentials, and passwords that are derived from
 * the target's password.
 *
 * Invariant: no task mounts the target's own Secret, so no node can read the password that opens every namespace.
 */

import { createHmac } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { targetSecretKeys } from '../../../api/kinds/backups/backup-names.ts';
import { systemNamespace } from '../../../api/kinds/names.ts';
import { Secret } from '../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { ownerReference } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { type SecretScope, taskSecretName } from './restic-tasks.ts';

/** Call this before creating a task. If the target's Secret is missing, the task reports that it cannot start. */
export async function saveTaskSecret(client: Client, scope: SecretScope): Promise<void> {
  const { target, directory } = scope;
  const read = (name: string) =>
    client.get(Secret, { namespace: systemNamespace, name }).catch(undefinedIfNotFound);
  const { data: source = {} } = (await read(target.spec.secretName)) ?? {};
  const { password, ...credentialKeys } = targetSecretKeys;
  if (!source[password]) return;
  const key = Buffer.from(source[password], 'base64').toString().trim();
  // Keep this derivation stable: the manual tells administrators to reproduce it with openssl.
  const passwordOf = (name: string): string => btoa(createHmac('sha256', key).update(name).digest('hex'));
  const credentials = Object.entries(source).filter(([name]) =>
    Object.values<string>(credentialKeys).includes(name),
  );
  const data = {
    ...Object.fromEntries(credentials),
    'marker-password': passwordOf('marker'),
    ...(directory === undefined ? {} : { password: passwordOf(directory) }),
  };
  const name = taskSecretName(scope);
  const old = await read(name);
  const metadata = { namespace: systemNamespace, name, ownerReferences: [ownerReference(target)] };
  if (!old) await client.create(Secret, { metadata, data });
  else if (!isDeepStrictEqual(old.data, data)) await client.update(Secret, { ...old, data });
}
