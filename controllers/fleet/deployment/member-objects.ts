/** Builds the Deployment and the Service that a FleetDeployment has in each member. Pure functions. */
import { fleetDeploymentLabel } from '../../../api/kinds/fleet/deployment-state.ts';
import type { Deployment, FleetDeployment, Service } from '../../../api/kinds/resources.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { sortedJson } from '../../../lib/json.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import type { Member } from '../members/member.ts';

/** Annotation on objects in a member cluster, set by the hub. The hash of the FleetDeployment's template. */
const hashAnnotation = 'gantry.dev/fleet-template-hash';

/** Returns a hash of the fields whose changes are rolled out region by region. */
export function templateHashOf(fleet: FleetDeployment): string {
  const text = sortedJson([deploymentSpecOf(fleet), fleet.spec.service]);
  return sha256Hex(text, 10);
}

export function appliedHashOf(object: KubeObject | undefined): string | undefined {
  return object?.metadata.annotations?.[hashAnnotation];
}

export function isOwned({ metadata: { name, labels = {} } }: KubeObject, member: Member): boolean {
  return (
    labels[fleetDeploymentLabel] === name &&
    Object.entries(member.labels).every(([key, value]) => labels[key] === value)
  );
}

export function metadataOf(
  fleet: FleetDeployment,
  member: Member,
  existing?: KubeObject,
): KubeObject['metadata'] {
  const { namespace, name, labels } = fleet.metadata;
  return {
    ...existing?.metadata,
    namespace,
    name,
    labels: { ...existing?.metadata.labels, ...labels, ...member.labels, [fleetDeploymentLabel]: name },
    annotations: { ...existing?.metadata.annotations, [hashAnnotation]: templateHashOf(fleet) },
  };
}

export function deploymentSpecOf({ spec }: FleetDeployment): Partial<Deployment['spec']> {
  const { selector, template, strategy, minReadySeconds, progressDeadlineSeconds } = spec;
  return { selector, template, strategy, minReadySeconds, progressDeadlineSeconds };
}

export function serviceSpecOf({ spec }: FleetDeployment): Partial<Service['spec']> {
  return { ...spec.service, selector: spec.selector.matchLabels };
}
