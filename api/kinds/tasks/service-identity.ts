/**
 * Who a task is to others that trust the cluster's authority for services: the names of the services that lead to it, and its service
 * account in the form of SPIFFE. Pure.
 */
import { matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import type { ObjectMeta } from '../../meta/object-meta.ts';
import { defaultAccount } from '../names.ts';

/** Who signs: in `signerName` of projected volumes. */
export const serviceSigner = 'gantry.dev/service';
const domain = 'cluster.local';

interface Identified {
  metadata: Pick<ObjectMeta, 'name' | 'namespace' | 'labels'>;
}
type Selecting = Identified & { spec: { selector?: Record<string, string> } };

/** `services`: of the task's namespace. */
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

export function identityOf({
  metadata,
  spec,
}: Identified & { spec: { serviceAccountName?: string } }): string {
  return `spiffe://${domain}/ns/${metadata.namespace}/sa/${spec.serviceAccountName ?? defaultAccount}`;
}

const suffix = '.task';

/** By which a node's agent says for which of its tasks it asks: a name in the request, and never in the certificate. */
export const taskHost = ({ metadata: { name, namespace } }: Identified): string =>
  `${name}.${namespace}${suffix}`;

export function taskOfHost(host: string): { namespace: string; name: string } | undefined {
  const [, name, namespace] = /^(.+)\.([^.]+)\.task$/.exec(host) ?? [];
  return name && namespace ? { namespace, name } : undefined;
}
