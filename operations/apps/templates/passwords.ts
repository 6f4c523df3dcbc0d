/**
 * The generated passwords of an application.
 *
 * Invariant: a password never changes and lasts as long as the volumes, because the data on them depends on it.
 */
import { randomBytes } from 'node:crypto';
import { resourcePolicyAnnotation } from '../../../api/kinds/applications/application-names.ts';
import { type Application, Secret } from '../../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import type { AppAccess } from '../app-access.ts';
import { readRelease } from '../release-records.ts';
import type { Values } from './parameters.ts';

/** The key has the name of the Secret, which is how a Compose file finds an external secret. */
export function passwordSecret(name: string, password: string): AnyObject {
  const metadata = { name, annotations: { [resourcePolicyAnnotation]: 'keep' } };
  return { apiVersion: 'v1', kind: Secret.kind, metadata, immutable: true, data: { [name]: btoa(password) } };
}

/** Returns the stored password for each key, or else a new one. Stores nothing. */
export async function choosePasswords(
  access: AppAccess,
  keys: readonly string[],
  application: Application | undefined,
): Promise<Values> {
  const { client, namespace } = access;
  const passwords: Values = {};
  for (const key of keys) {
    const name = `${access.name}-${key}`;
    const secret =
      (await client.get(Secret, { namespace, name }).catch(undefinedIfNotFound)) ??
      (await releasedSecret(access, application, name));
    passwords[key] = secret ? atob(secret.data?.[name] ?? '') : randomBytes(16).toString('hex');
    // Templates write passwords into URLs and configuration files without quoting them.
    if (!/^[0-9a-f]{32}$/.test(passwords[key]))
      throw new ApiError(
        'Conflict',
        `secret/${name} exists, but does not hold a generated password; give the application another name`,
      );
  }
  return passwords;
}

/** Finds a deleted Secret among the objects of the running release. */
async function releasedSecret(
  access: AppAccess,
  application: Application | undefined,
  name: string,
): Promise<Secret | undefined> {
  if (application?.status.release === undefined) return undefined;
  const objects = await readRelease(access, application, application.status.release);
  return objects.find(({ kind, metadata }) => kind === Secret.kind && metadata.name === name) as
    | Secret
    | undefined;
}
