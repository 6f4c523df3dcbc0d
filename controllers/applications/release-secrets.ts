/** Deletes the Secrets that hold the objects of an application's releases. */
import type { Release } from '../../api/kinds/applications/application-shapes.ts';
import { releaseSecretName } from '../../api/kinds/applications/application-state.ts';
import { type Application, Secret } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';

/** `releases` defaults to all that the application lists. */
export async function deleteReleaseSecrets(
  client: Client,
  application: Application,
  releases: readonly Release[] = application.status.releases ?? [],
): Promise<void> {
  const { namespace } = application.metadata;
  for (const { number } of releases)
    await client
      .delete(Secret, { namespace, name: releaseSecretName(application, number) })
      .catch(undefinedIfNotFound);
}
