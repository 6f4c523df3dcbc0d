/**
 * Converts the nodes and tasks of another scheduler's test case, written with Kubernetes field names, to
 * Gantry objects. Omitted fields are irrelevant to the case.
 */
import { Node, Task } from '../../../api/kinds/resources.ts';
import type { SpreadConstraint } from '../../../api/kinds/tasks/task-spec.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { ResourceList } from '../../../api/meta/quantity.ts';

/** The cluster state before any task is scheduled. */
export interface PeerCluster {
  nodes?: PeerNode[];
  running?: PeerTask[];
  /** Disruption budgets, priority classes, volumes and claims, as API objects. */
  objects?: KubeObject[];
}

export interface PeerNode {
  name: string;
  /** The number of identical nodes to create. */
  count?: number;
  labels?: Record<string, string>;
  spec?: Node['spec'];
  allocatable?: ResourceList;
  images?: { names: string[]; sizeBytes: number }[];
  /** Whether another plugin filters the node out before the plugin under test scores it. */
  refused?: boolean;
  /** If false, the node is unreachable. */
  ready?: boolean;
}

export interface PeerTask {
  name?: string;
  namespace?: string;
  labels?: Record<string, string>;
  node?: string;
  creationTimestamp?: string;
  startTime?: string;
  deletionTimestamp?: string;
  spec?: Partial<Task['spec']>;
}

export function objectsOf({ nodes = [], running = [], objects = [] }: PeerCluster): KubeObject[] {
  const tasks = running.map((other, index) => taskOf(other, `running-${index}`));
  return [...objects, ...nodes.map(nodeOf), ...tasks];
}

export function nodeOf(words: PeerNode): Node {
  const { name, labels = {}, spec = {}, allocatable = {}, refused = false, ready = true } = words;
  return {
    apiVersion: Node.apiVersion,
    kind: Node.kind,
    metadata: { name, labels },
    spec: refused ? { ...spec, unschedulable: true } : spec,
    status: { allocatable, conditions: [{ type: 'Ready', status: ready ? 'True' : 'Unknown' }] },
  };
}

export function taskOf(words: PeerTask, fallbackName = ''): Task {
  const { namespace = 'default', name = fallbackName, labels = {}, node, spec = {} } = words;
  const { containers = [], initContainers = [] } = spec;
  const whole = (container: Partial<Task['spec']['containers'][number]>, index: number) => ({
    name: `c${index}`,
    resources: {},
    ...container,
  });
  return {
    apiVersion: Task.apiVersion,
    kind: Task.kind,
    metadata: {
      namespace,
      name,
      labels,
      uid: `uid-of-${namespace}/${name}`,
      ...pick(words, 'creationTimestamp'),
      ...pick(words, 'deletionTimestamp'),
    },
    spec: {
      terminationGracePeriodSeconds: 30,
      schedulerName: 'default-scheduler',
      ...spec,
      ...(spec.topologySpreadConstraints
        ? { topologySpreadConstraints: spec.topologySpreadConstraints.map(withDefaults) }
        : {}),
      ...(node === undefined ? {} : { nodeName: node }),
      containers: containers.map(whole),
      initContainers: initContainers.map(whole),
    },
    status: { phase: node === undefined ? 'Pending' : 'Running', ...pick(words, 'startTime') },
  };
}

/** Returns a task's name as the test case writes it, without the default namespace. */
export function nameOf({ key }: { key: string }): string {
  return key.replace('default/', '');
}

/** Applies the defaults that the API server would set. */
function withDefaults(constraint: SpreadConstraint): SpreadConstraint {
  return { ...constraint, nodeAffinityPolicy: 'Honor', nodeTaintsPolicy: 'Ignore' };
}

function pick<Words, Key extends keyof Words>(words: Words, key: Key): Partial<Pick<Words, Key>> {
  return words[key] === undefined ? {} : ({ [key]: words[key] } as Pick<Words, Key>);
}
