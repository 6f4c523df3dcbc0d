/**
 * The service account controller creates the `default` ServiceAccount in every namespace, and recreates it if
 * it is deleted.
 */
import { defaultAccount } from '../../../api/kinds/names.ts';
import { Namespace, ServiceAccount } from '../../../api/kinds/resources.ts';
import { undefinedIf } from '../../../api/meta/api-error.ts';
import { controller, type ReconcileContext } from '../../../client/controller.ts';

export const serviceAccountController = controller(Namespace)
  .options({ name: 'service-account', concurrency: 2 })
  .watches(
    ServiceAccount,
    ({ metadata }) => [metadata.namespace ?? ''],
    ({ object }) => object.metadata.name === defaultAccount,
  )
  .reconcile(reconcileNamespace);

export async function reconcileNamespace(
  { metadata: { name: namespace, deletionTimestamp } }: Namespace,
  { client, cache }: Pick<ReconcileContext, 'client' | 'cache'>,
): Promise<undefined> {
  if (deletionTimestamp !== undefined || cache(ServiceAccount).get(`${namespace}/${defaultAccount}`)) return;
  // Ignore errors that mean that the ServiceAccount already exists or that the namespace is being deleted.
  await client
    .create(ServiceAccount, { metadata: { name: defaultAccount, namespace } })
    .catch(undefinedIf('AlreadyExists', 'NotFound', 'Forbidden'));
}
