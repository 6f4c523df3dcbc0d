/** The input and the output of the program that measures limits (main.ts). */
import type { LimitReport, NodeUse } from '../../../api/kinds/tasks/limit-report.ts';

export interface Plan {
  /** Unset on a node without cgroups. `parent` is the cgroup of all tasks. */
  cgroups?: { version: 1 | 2; root: string; parent: string } | undefined;
  /** A directory on the node's disk. */
  rootDirectory: string;
  tasks: TaskPlan[];
}

export interface TaskPlan {
  cgroup: string;
  hostNetwork: boolean;
  /** Set if the task runs in a sandbox, whose processes and sockets the node's kernel does not know. */
  hasOwnKernel: boolean;
  /** `sharesLimits` is set if the task has limits, and the container has no lower ones. */
  containers: { name: string; pid: number; cgroup: string; sharesLimits?: boolean }[];
  mounts: MountPlan[];
}

export interface MountPlan {
  /** The path in the container. */
  path: string;
  volume?: string | undefined;
  /** A process of the running container that has the mount. */
  pid?: number | undefined;
  /** The volume's directory on the node, which can be measured while no container runs. */
  hostPath?: string | undefined;
}

export interface PlanResult {
  node: Omit<NodeUse, 'timeMs' | 'memory' | 'users'>;
  /** In the order of the plan. */
  tasks: Omit<LimitReport, 'node'>[];
}
