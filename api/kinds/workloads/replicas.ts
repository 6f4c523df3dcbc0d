/** The replica count fields shared by Deployments, ReplicaSets, StatefulSets and ReplicationControllers. */
import type { Condition } from '../../meta/conditions.ts';
import { formatLabelSelector, type LabelSelector } from '../../meta/label-selector.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { ageColumn, type Column, integerColumn, nameColumn, type ScaleSubresource } from '../define-kind.ts';
import { closedObject, count, optional, withDefault } from '../shapes.ts';
import { availabilityFields, conditionsOfWorkload } from './columns.ts';

export interface ReplicaStatus {
  observedGeneration?: number;
  replicas: number;
  fullyLabeledReplicas?: number;
  readyReplicas?: number;
  availableReplicas?: number;
  conditions?: Condition[];
}

interface Replicated extends KubeObject {
  spec: { replicas: number };
  status: Partial<ReplicaStatus>;
}

export const replicaFields = {
  replicas: withDefault(count('How many pods to keep running.'), 1),
  minReadySeconds: optional(count('Seconds a new pod must be ready before it counts as available.')),
};

export const replicaStatusShape = withDefault(
  closedObject({
    ...availabilityFields,
    replicas: withDefault(availabilityFields.replicas, 0),
    fullyLabeledReplicas: optional(count("The number of pods that have all of the template's labels.")),
    terminatingReplicas: optional(count('The number of terminating pods.')),
    conditions: optional(conditionsOfWorkload),
  }),
  {},
);

/** Returns the scale subresource of a kind that has `spec.replicas`. */
export function replicaScale<T extends Replicated>(
  selectorOf: (object: T) => LabelSelector,
): ScaleSubresource<T> {
  return {
    specReplicas: ({ spec }) => spec.replicas,
    statusReplicas: ({ status }) => status.replicas ?? 0,
    selector: (object) => formatLabelSelector(selectorOf(object)),
    withReplicas: (object, replicas) => ({ ...object, spec: { ...object.spec, replicas } }),
  };
}

export const replicaColumns: readonly Column<Replicated>[] = [
  nameColumn,
  integerColumn('Desired', 'The desired number of pods.', ({ spec }) => spec.replicas),
  integerColumn('Current', 'The current number of pods.', ({ status }) => status.replicas),
  integerColumn('Ready', 'The number of ready pods.', ({ status }) => status.readyReplicas ?? 0),
  ageColumn,
];
