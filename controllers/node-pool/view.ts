/** What decisions about a pool rest on, beside the pool itself. */
import type { Machine, Node, PersistentVolume, Task } from '../../api/kinds/resources.ts';
import type { Answer } from './machine-step.ts';

export interface PoolView {
  /** Of the cluster: those that may be of the pool. */
  nodes: readonly Node[];
  /** Any of the cluster, also one that a provider names only now. */
  nodeNamed: (name: string) => Node | undefined;
  nowMs: number;
  /** A node of this name was looked for in the store, and is not there. */
  isGone: (node: string) => boolean;
  /** Not heard of for as long as the pool allows, while most others are. */
  isLost: (node: Node) => boolean;
  /** Tasks that must have left a node before it goes. */
  tasksOn: (node: string) => readonly Task[];
  /** Volumes whose only copy is on a node, also when that node was deleted. Its machine is not released. */
  volumesOn: (node: string) => readonly PersistentVolume[];
  /** Why a task does not leave, if it was told so. */
  refusalOf: (task: Task) => string | undefined;
  answerOf: (machine: Machine) => Answer | undefined;
  isCalled: (machine: Machine) => boolean;
  /** Why no machine can be fetched or returned at all: what the operator has to do. */
  problem?: string | undefined;
}
