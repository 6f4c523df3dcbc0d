/**
 * Isolates the networks of a project with NetworkPolicies. Policies add up, so these allow only what the Compose file
 * connects or publishes, and a project whose services all share a network gets none.
 */
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import type { NetworkDefinition } from '../file/definitions.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import {
  type ComposeObject,
  compact,
  composeObject,
  type Json,
  labelsOf,
  objectName,
} from './compose-object.ts';

export function networksOf({ at, fields }: ComposeService, { definitions }: Project): NetworkDefinition[] {
  const mode = fields.network_mode?.text();
  if (mode && mode !== 'default') return [{ name: mode, isExternal: true, isInternal: false }];
  const written = fields.networks?.entries() ?? [];
  const references: typeof written = written.length > 0 ? written : [['default', at]];
  return references.map(([source, at]) => definitions.network({ at, source }));
}

/** Returns whether the service is cut off from everything outside its networks. */
export function isInternal(service: ComposeService, project: Project): boolean {
  return networksOf(service, project).every(({ isInternal }) => isInternal);
}

export function networkPolicyObjects(service: ComposeService, project: Project): ComposeObject[] {
  if (service.network.type !== 'own') return [];
  const own = networksOf(service, project);
  const connected = project.services.filter(({ network }) => network.type === 'own');
  const peers = connected.filter((other) =>
    networksOf(other, project).some(({ name }) => own.some((network) => network.name === name)),
  );
  const strangers = connected.filter((other) => !peers.includes(other));
  const isCutOff = isInternal(service, project);
  if (strangers.length === 0 && !isCutOff) return [];
  // The other members of an external network are unknown, so it stands for the rest of the namespace.
  const isOpen = own.some(({ isExternal }) => isExternal);
  const members = [{ podSelector: isOpen ? jobs('NotIn', strangers) : jobs('In', peers) }];
  const ports = openPorts(service, isCutOff);
  return [
    composeObject(service.fields.networks ?? service.at, {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: objectName(service.name), labels: labelsOf(project, service) },
      spec: compact({
        podSelector: { matchLabels: { [jobNameLabel]: objectName(service.name) } },
        policyTypes: isCutOff ? ['Ingress', 'Egress'] : ['Ingress'],
        ingress: [{ from: members }, ...(ports.length > 0 ? [{ ports }] : [])],
        egress: isCutOff ? [{ to: members }] : [],
      }),
    }),
  ];
}

function jobs(operator: 'In' | 'NotIn', services: readonly ComposeService[]): Json {
  const values = services.map(({ name }) => objectName(name)).sort();
  return values.length > 0 ? { matchExpressions: [{ key: jobNameLabel, operator, values }] } : {};
}

/** Returns the ports that accept every client: the published ones, and those that proxies and the autoscaler use. */
function openPorts({ ports, extension: { ingress, scale } }: ComposeService, isCutOff: boolean): Json[] {
  const metrics = scale?.metrics?.port;
  const open = [
    ...(isCutOff ? [] : ports),
    ...(ingress ? [ingress.port] : []),
    ...(typeof metrics === 'number' ? [{ target: metrics, protocol: 'tcp' }] : []),
  ];
  const ranges: { protocol: string; port: number; endPort?: number }[] = [];
  for (const { target, protocol } of open) {
    const last = ranges.at(-1);
    if (last?.protocol === protocol.toUpperCase() && (last.endPort ?? last.port) === target - 1)
      last.endPort = target;
    else ranges.push({ protocol: protocol.toUpperCase(), port: target });
  }
  return ranges;
}
