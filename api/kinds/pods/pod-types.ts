/** The types of a Pod and of its spec. */
import type { Condition } from '../../meta/conditions.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import type { ResourceList } from '../../meta/quantity.ts';
import type { InitContainer } from '../tasks/task-container.ts';
import type { ContainerStatus, TaskSpec, TaskStatus } from '../tasks/task-schema.ts';

export interface Pod extends KubeObject {
  spec: Omit<TaskSpec, 'job' | 'index' | 'attempt' | 'runPolicy'> & {
    [field: string]: unknown;
  };
  status: Omit<
    TaskStatus,
    'pending' | 'finishTime' | 'finalState' | 'usage' | 'usageTotals' | 'addresses' | 'hostIPs'
  > & {
    hostIPs?: { ip: string }[];
    podIP?: string;
    nominatedNodeName?: string;
    conditions?: Condition[];
    containerStatuses?: ContainerStatus[];
  };
}

export interface PodResources {
  requests?: ResourceList;
  limits?: ResourceList;
  claims?: { name?: string; request?: string }[];
}

export type PodContainer = InitContainer & {
  resources: PodResources;
  volumeDevices?: { name?: string; devicePath?: string }[];
};

/** The spec of a Pod or of a pod template, with the types of the fields that only pods have. */
export type PodFields = Omit<
  TaskSpec,
  'containers' | 'initContainers' | 'ephemeralContainers' | 'resources'
> & {
  containers: PodContainer[];
  initContainers?: PodContainer[];
  ephemeralContainers?: PodContainer[];
  os?: { name?: string };
  resources?: PodResources;
  resourceClaims?: { name?: string; resourceClaimName?: string; resourceClaimTemplateName?: string }[];
};

export type PodSpec = PodFields & { [field: string]: unknown };
