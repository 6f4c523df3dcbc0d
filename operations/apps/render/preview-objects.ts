/** Adapts the manifests of a branch to its preview, so that they take nothing from production. Pure functions. */
import { isKind } from '../../../api/kinds/health/related.ts';
import { traitsOf } from '../../../api/kinds/names.ts';
import { Ingress, Service, VolumeBackupSchedule } from '../../../api/kinds/resources.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { copyJson, isJsonObject, type JsonObject, omitFields } from '../../../lib/json.ts';
import type { DesiredObject } from '../../apply/manifest-objects.ts';
import { shownName } from '../../objects/resource-names.ts';

export interface PreviewSettings {
  name: string;
  namespace: string;
  onWarning(text: string): void;
}

const externalFields = new Set([
  'allocateLoadBalancerNodePorts',
  'externalIPs',
  'externalTrafficPolicy',
  'healthCheckNodePort',
  'loadBalancerClass',
  'loadBalancerIP',
  'loadBalancerSourceRanges',
]);

/** The objects have not been validated yet. */
export function previewObjects(wanted: readonly DesiredObject[], settings: PreviewSettings): DesiredObject[] {
  return wanted.flatMap((one) => {
    const { resource } = one;
    const object = copyJson(one.object);
    object.metadata.namespace = settings.namespace;
    const reason = resource.namespaced ? adapt(object, settings.name) : 'it is cluster-scoped';
    if (reason === undefined) return [{ ...one, object }];
    settings.onWarning(
      `the preview leaves out ${shownName(resource, object.metadata.name)}, because ${reason}`,
    );
    return [];
  });
}

const itemsOf = (list: unknown): JsonObject[] => (Array.isArray(list) ? list.filter(isJsonObject) : []);

/** Changes the object in place. Returns a reason if the preview cannot have it. */
function adapt(object: AnyObject, preview: string): string | undefined {
  const { spec } = object;
  if (!isJsonObject(spec)) return undefined;
  const is = (kind: { apiVersion: string; kind: string }): boolean => isKind(object, kind as typeof Service);
  const renamed = (host: unknown): string => String(host).replace(/^(\*\.)?/, `$1${preview}.`);
  const renamedAll = (hosts: unknown): unknown => (Array.isArray(hosts) ? hosts.map(renamed) : hosts);
  if (is(VolumeBackupSchedule)) return 'its backups would outlast the preview';
  if (
    is(Service) &&
    (spec['type'] === 'LoadBalancer' || spec['type'] === 'NodePort' || spec['externalIPs'])
  ) {
    const ports = itemsOf(spec['ports']).map(({ nodePort: _nodePort, ...port }) => port);
    object.spec = { ...omitFields(spec, externalFields), type: 'ClusterIP', ports };
  }
  const { network } = traitsOf(object);
  if (network?.type === 'Route' && network.forwards !== 'TCP') {
    if (!Array.isArray(spec['hostnames']) || spec['hostnames'].length === 0) return 'it has no host name';
    spec['hostnames'] = renamedAll(spec['hostnames']);
  }
  if (is(Ingress)) {
    const rules = itemsOf(spec['rules']).filter(({ host }) => host);
    if (rules.length === 0) return 'it has no host name';
    spec['rules'] = rules.map((rule) => ({ ...rule, host: renamed(rule['host']) }));
    for (const tls of itemsOf(spec['tls'])) if (tls['hosts']) tls['hosts'] = renamedAll(tls['hosts']);
  }
  return undefined;
}
