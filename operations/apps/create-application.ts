/** Creates an application that follows Git, and what its deployer needs in the namespace, with the user's permissions. */
import { deployerAccount, maxPreviewsLabel } from '../../api/kinds/applications/application-names.ts';
import { Application, Namespace, RoleBinding, ServiceAccount } from '../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { DeepPartial } from '../../client/client.ts';
import { createIfMissing } from '../../client/create-if-missing.ts';
import { lacksNamespace } from '../compose/live-objects.ts';
import { type AppAccess, readApplication } from './app-access.ts';
import { requireNoTemplate } from './membership.ts';

const defaultMaxPreviews = 5;

/** An application that `gantry apply` has deployed keeps its objects and history, and follows Git from now on. */
export async function createApplication(
  access: AppAccess,
  spec: DeepPartial<Application['spec']>,
): Promise<void> {
  const { client, namespace, name, onProgress } = access;
  if (await lacksNamespace(access)) {
    await client
      .create(Application, { metadata: { namespace: 'default', name }, spec }, { dryRun: true })
      .catch(undefinedIf('AlreadyExists', 'Forbidden'));
    await client.create(Namespace, { metadata: { name: namespace } });
    onProgress(`namespace/${namespace} created`);
  }
  const existing = await readApplication(access).catch(undefinedIfNotFound);
  requireNoTemplate(existing);
  if (existing?.spec.source)
    throw new ApiError(
      'AlreadyExists',
      `application/${name} exists; change it with 'gantry edit application/${name}'`,
    );
  const write = (dryRun: boolean): Promise<Application> =>
    existing
      ? client.patch(Application, existing.metadata, { type: 'merge', body: { spec } }, { dryRun })
      : client.create(Application, { metadata: { namespace, name }, spec }, { dryRun });
  const { serviceAccountName, previews } = (await write(true)).spec;
  if (previews && previews.isolated === undefined)
    onProgress(
      'Warning: this cluster is too old to isolate previews, so they get the values of --set, and can connect to production',
    );
  await ensureAccount(access, serviceAccountName);
  if (spec.previews) await allowPreviews(access);
  await write(false);
  onProgress(`application/${name} ${existing ? 'follows Git from now on' : 'created'}`);
}

/** The binding comes first, so that an account that exists can be taken to have its role. Editors cannot read bindings. */
async function ensureAccount({ client, namespace, onProgress }: AppAccess, name: string): Promise<void> {
  const metadata = { namespace, name };
  if (await client.get(ServiceAccount, metadata).catch(undefinedIfNotFound)) return;
  if (name !== deployerAccount)
    throw new ApiError(
      'NotFound',
      `the service account "${name}" does not exist in namespace "${namespace}"`,
    );
  try {
    await createIfMissing(client, RoleBinding, {
      metadata: { namespace, name: `gantry-${name}` },
      roleRef: { kind: 'ClusterRole', name: 'edit' },
      subjects: [{ kind: 'ServiceAccount', ...metadata }],
    });
  } catch (error) {
    if (!hasReason(error, 'Forbidden')) throw error;
    throw new ApiError(
      'Forbidden',
      `the deployer needs a service account with the role edit, and you may not grant roles; ask an administrator to run, once for the namespace:
  kubectl create rolebinding gantry-${name} --clusterrole=edit --serviceaccount=${namespace}:${name} -n ${namespace}
  kubectl create serviceaccount ${name} -n ${namespace}`,
    );
  }
  await createIfMissing(client, ServiceAccount, { metadata });
  onProgress(`serviceaccount/${name} created, with the role edit in namespace ${namespace}`);
}

async function allowPreviews({ client, namespace, onProgress }: AppAccess): Promise<void> {
  const key = { name: namespace };
  const found = await client.get(Namespace, key).catch(undefinedIf('Forbidden'));
  if (!found || found.metadata.labels?.[maxPreviewsLabel] !== undefined) return;
  const label = `${maxPreviewsLabel}=${defaultMaxPreviews}`;
  const body = { metadata: { labels: { [maxPreviewsLabel]: String(defaultMaxPreviews) } } };
  if (!(await client.patch(Namespace, key, { type: 'merge', body }).catch(undefinedIf('Forbidden'))))
    throw new ApiError(
      'Forbidden',
      `each preview gets a namespace and a quota of its own, which an administrator must allow:\n  gantry label namespace ${namespace} ${label}`,
    );
  onProgress(`namespace/${namespace} labeled ${label}`);
}
