/**
 * Keeps decrypted values out of the errors about a stored release, whose checkout is gone.
 *
 * A record does not say which of its values were encrypted, so every value counts as a secret in a namespace that has
 * an age key. That also covers the records of older deployers.
 */
import { ageKeySecrets } from '../../../api/kinds/applications/application-names.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { interceptClient } from '../../../client/client-interceptor.ts';
import { readIdentities } from '../age-keys.ts';
import type { AppAccess } from '../app-access.ts';
import { Redactor } from './redactor.ts';

/** Returns the function for messages about a release. `contents` has its objects and values, as JSON or as files. */
export async function storedReleaseRedaction(
  { client, namespace }: Pick<AppAccess, 'client' | 'namespace'>,
  contents: readonly unknown[],
): Promise<(message: string) => string> {
  const hasKey = await readIdentities(client, { namespace, name: ageKeySecrets.own }).then(
    (identities) => identities.length > 0,
    () => true,
  );
  if (!hasKey) return (message) => message;
  const redactor = new Redactor();
  for (const content of contents) {
    if (typeof content === 'string') redactor.addFile(content);
    else redactor.add(content);
  }
  return (message) => redactor.message(message);
}

/** Returns an access whose writes fail with errors that show no value of what was written. */
export function withRedactedErrors(access: AppAccess): AppAccess {
  const inner = access.client;
  const redacted =
    (...contents: unknown[]) =>
    async (error: unknown): Promise<never> => {
      if (!(error instanceof ApiError)) throw error;
      const redact = await storedReleaseRedaction(access, contents);
      const causes = error.details.causes?.map((cause) => ({
        ...cause,
        field: redact(cause.field),
        message: redact(cause.message),
      }));
      throw new ApiError(error.reason, redact(error.message), {
        ...error.details,
        ...(causes && { causes }),
      });
    };
  const client: Client = {
    ...interceptClient(inner, {}),
    create: (resource, draft, parameters) => inner.create(resource, draft, parameters).catch(redacted(draft)),
    update: (resource, object, parameters) =>
      inner.update(resource, object, parameters).catch(redacted(object)),
    patch: (resource, key, patch, parameters) => {
      const identity = { apiVersion: resource.apiVersion, kind: resource.kind, metadata: { name: key.name } };
      return inner.patch(resource, key, patch, parameters).catch(redacted(identity, patch.body));
    },
    transact: (writes, parameters) =>
      inner
        .transact(writes, parameters)
        .catch(redacted(...writes.map(({ resource: _resource, verb: _verb, ...content }) => content))),
  };
  return { ...access, client };
}
