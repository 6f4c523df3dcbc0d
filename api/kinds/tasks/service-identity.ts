/**
 * Computes the identity in a task's certificate from the cluster's service CA: the DNS names of the Services
 * that select the task, and a SPIFFE ID for its service account. Pure functions.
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
 * Returns the DNS name that a node agent puts in a certificate request to identify the task that it is for.
 * The name never appears in the issued certificate.
 */
export const taskHost = ({ metadata: { name, namespace } }: Identified): string =>
  `${name}.${namespace}${suffix}`;

export function taskOfHost(host: string): { namespace: string; name: string } | undefined {
  const [, name, namespace] = /^(.+)\.([^.]+)\.task$/.exec(host) ?? [];
  return name && namespace ? { namespace, name } : undefined;
}
