/**
 * The cluster's CA for service-to-service TLS issues certificates to tasks. This file computes the names in
 * such a certificate. They are the DNS names of the Services that select the task, and a SPIFFE ID for the
 * task's service account. Pure functions.
 */
import { matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import type { ObjectMeta } from '../../meta/object-meta.ts';
import { defaultAccount } from '../names.ts';

/** The name of the signer for task certificates, as used in `signerName` of projected volumes. */
export const serviceSigner = 'gantry.dev/service';
const domain = 'cluster.local';

interface Identified {
  metadata: Pick<ObjectMeta, 'name' | 'namespace' | 'labels'>;
}
type Selecting = Identified & { spec: { selector?: Record<string, string> } };

/**
 * Returns the sorted DNS names of the Services that select the task. `services` must be the Services in the
 * task's namespace.
 */
export function serviceHosts({ metadata }: Identified, services: readonly Selecting[]): string[] {
  const { namespace, labels = {} } = metadata;
  return services
    .filter(({ spec: { selector = {} } }) => {
      const isSelecting = Object.keys(selector).length > 0;
      return isSelecting && matchesLabels(requirementsOf({ matchLabels: selector }), labels);
    })
    .flatMap(({ metadata: { name } }) => [`${name}.${namespace}.svc`, `${name}.${namespace}.svc.${domain}`])
    .sort();
}

export function taskSpiffeId({
  metadata,
  spec,
}: Identified & { spec: { serviceAccountName?: string } }): string {
  return `spiffe://${domain}/ns/${metadata.namespace}/sa/${spec.serviceAccountName ?? defaultAccount}`;
}

const suffix = '.task';

/**
 * Returns `<name>.<namespace>.task`. The node agent puts this DNS name in a certificate request to say which
 * task the certificate is for. The issued certificate never contains the name.
 */
export const taskHost = ({ metadata: { name, namespace } }: Identified): string =>
  `${name}.${namespace}${suffix}`;

export function taskOfHost(host: string): { namespace: string; name: string } | undefined {
  const [, name, namespace] = /^(.+)\.([^.]+)\.task$/.exec(host) ?? [];
  return name && namespace ? { namespace, name } : undefined;
}
