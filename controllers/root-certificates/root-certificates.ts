/**
 * The root certificates controller: every namespace has a ConfigMap with the certificate by which the API server is known, as
 * charts and scripts expect. Tasks do not depend on it: agents know what is in it (nodeagent/volumes/api-access.ts).
 */
import { isDeepStrictEqual } from 'node:util';
import { credentialsRecord } from '../../api/kinds/access/credentials-record.ts';
import { rootCertificates } from '../../api/kinds/names.ts';
import { ConfigMap, Namespace } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { controller, type ReconcileContext } from '../../client/controller.ts';
import { ignoringChanges } from '../ignoring-changes.ts';

/** PEM, or a function that reads it: a rotation of the CA replaces the file. */
export type RootCertificates = string | (() => Promise<string>);

/** Without a certificate, clients trust those of their machine, and there is nothing to tell. */
export const rootCertificatesController = (certificate?: RootCertificates) =>
  controller(Namespace)
    .options({ name: 'root-certificates', concurrency: 2 })
    .watches(
      ConfigMap,
      ({ metadata }) => [metadata.namespace ?? ''],
      ({ object }) => object.metadata.name === rootCertificates,
    )
    // Each server reports there when it has replaced its ca.crt.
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
      keepCertificate(
        namespace,
        typeof certificate === 'function' ? await certificate() : certificate,
        context,
      ),
    );

async function keepCertificate(
  { metadata: { name: namespace, deletionTimestamp } }: Namespace,
  certificate: string | undefined,
  { client, cache }: Pick<ReconcileContext, 'client' | 'cache'>,
): Promise<undefined> {
  if (certificate === undefined || deletionTimestamp !== undefined) return;
  const data = { 'ca.crt': certificate };
  const known = cache(ConfigMap).get(`${namespace}/${rootCertificates}`);
  if (known && isDeepStrictEqual(known.data, data)) return;
  if (known) return ignoringChanges(() => client.update(ConfigMap, { ...known, data }));
  try {
    await client.create(ConfigMap, { metadata: { name: rootCertificates, namespace }, data });
  } catch (error) {
    // It is there, or the namespace has begun to go.
    if (!hasReason(error, 'AlreadyExists', 'NotFound', 'Forbidden')) throw error;
  }
}
