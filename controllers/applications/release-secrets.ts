/** Deletes the Secrets that hold the releases of an application: Gantry's own, and Helm's. */
import type { Release } from '../../api/kinds/applications/application-shapes.ts';
import { releaseSecretName, usesHelm } from '../../api/kinds/applications/application-state.ts';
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

/** Selects the Secrets in which Helm records the revisions of a release. */
export const helmRecordSelector = (name: string): string => `owner=helm,name=${name}`;

/** Leaves a Helm release of the same name alone, unless the application has taken it over. */
export async function deleteHelmRecords(client: Client, application: Application): Promise<void> {
  if (!usesHelm(application)) return;
  const { namespace, name } = application.metadata;
  const { items } = await client.list(Secret, { namespace, labelSelector: helmRecordSelector(name) });
  for (const secret of items) await client.delete(Secret, secret.metadata).catch(undefinedIfNotFound);
}
