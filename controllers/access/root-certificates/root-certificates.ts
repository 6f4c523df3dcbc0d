/**
 * The root certificates controller publishes the API server's CA certificate in a ConfigMap in every
 * namespace, as Helm charts and scripts expect. Tasks do not depend on this ConfigMap, because node agents
 * supply its content themselves (see nodeagent/volumes/api-access.ts).
 */
import { isDeepStrictEqual } from 'node:util';
import { credentialsRecord } from '../../../api/kinds/access/credentials-record.ts';
import { rootCertificates } from '../../../api/kinds/names.ts';
import { ConfigMap, Namespace } from '../../../api/kinds/resources.ts';
import { undefinedIf } from '../../../api/meta/api-error.ts';
import { controller, type ReconcileContext } from '../../../client/controller.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';

/**
 * The CA bundle as a PEM string, or a function that reads the bundle from a file. Pass a function to pick up
 * CA rotations, which replace the file.
 */
export type RootCertificates = string | (() => Promise<string>);

/**
 * Returns the controller that publishes the API server's CA certificate in a ConfigMap in every namespace. If
 * `certificate` is unset, the controller publishes nothing, and clients use their system trust store instead.
 */
export const rootCertificatesController = (certificate?: RootCertificates) =>
  controller(Namespace)
    .options({ name: 'root-certificates', concurrency: 2 })
    .watches(
      ConfigMap,
      ({ metadata }) => [metadata.namespace ?? ''],
      ({ object }) => object.metadata.name === rootCertificates,
    )
    // Each server updates the ConfigMap kube-system/gantry-credentials after replacing its ca.crt. Reconcile
    // all namespaces when that ConfigMap changes, to publish the new certificate.
    .watches(
      ConfigMap,
      (_record, { cache }) =>
        cache(Namespace)
          .list()
          .map(({ metadata }) => metadata.name),
      ({ object: { metadata } }) =>
        metadata.name === credentialsRecord.name && metadata.namespace === credentialsRecord.namespace,
    )
    .reconcile(async (namespace, context) =>
      publishCertificate(
        namespace,
        typeof certificate === 'function' ? await certificate() : certificate,
        context,
      ),
    );

async function publishCertificate(
  { metadata: { name: namespace, deletionTimestamp } }: Namespace,
  certificate: string | undefined,
  { client, cache }: Pick<ReconcileContext, 'client' | 'cache'>,
): Promise<undefined> {
  if (certificate === undefined || deletionTimestamp !== undefined) return;
  const data = { 'ca.crt': certificate };
  const known = cache(ConfigMap).get(`${namespace}/${rootCertificates}`);
  if (known && isDeepStrictEqual(known.data, data)) return;
  if (known) return ignoringChanges(() => client.update(ConfigMap, { ...known, data }));
  // Ignore the errors that mean that the ConfigMap already exists or that its namespace is being deleted.
  await client
    .create(ConfigMap, { metadata: { name: rootCertificates, namespace }, data })
    .catch(undefinedIf('AlreadyExists', 'NotFound', 'Forbidden'));
}
