/**
 * Test helpers for the scheduler core: compact builders for nodes and tasks, and a cluster that makes
 * decisions without an API server.
 */
import { Node, Task } from '../../api/kinds/resources.ts';
import type { ResourceList } from '../../api/meta/quantity.ts';
import { ClusterState } from '../../scheduler/cluster-state.ts';
import type { ClusterEvent } from '../../scheduler/core/plugin.ts';
import { Profile } from '../../scheduler/core/profile.ts';
import { type Decision, scheduleTask } from '../../scheduler/core/schedule.ts';
import { schedulingTask } from '../../scheduler/core/snapshot/scheduling-task.ts';

export interface TestNodeOptions {
  allocatable?: ResourceList;
  reclaimable?: ResourceList;
  labels?: Record<string, string>;
  taints?: Node['spec']['taints'];
  cordoned?: boolean;
  ready?: boolean;
  /** Image sizes in bytes, by image name. */
  images?: Record<string, number>;
  /** The names of the node's GPUs. */
  devices?: string[];
  provisionsVolumes?: boolean;
  volumeTypes?: string[];
  runtimeHandlers?: string[];
  /** The version of an agent that declares no features. */
  oldAgent?: string | undefined;
  created?: string;
}

export interface TestTaskOptions extends Partial<Omit<Task['spec'], 'containers'>> {
  /** The resource requests of the task's single container. */
  requests?: ResourceList;
  /** The requests of each of several containers. Overrides `requests`. */
  containers?: ResourceList[];
  ports?: { containerPort: number; hostPort?: number; protocol?: 'TCP' | 'UDP' }[];
  created?: string;
  labels?: Record<string, string>;
  namespace?: string;
  phase?: Task['status']['phase'];
}

export function nodeOf(name: string, words: TestNodeOptions = {}): Node {
  const {
    allocatable = { cpu: '4', memory: '8Gi', pods: '110' },
    reclaimable,
    labels,
    taints,
    cordoned,
    ready = true,
    devices,
    provisionsVolumes,
    volumeTypes,
    created,
    images = {},
  } = words;
  return {
    apiVersion: Node.apiVersion,
    kind: Node.kind,
    metadata: {
      name,
      labels: { 'kubernetes.io/hostname': name, ...labels },
      ...(created === undefined ? {} : { creationTimestamp: created }),
    },
    spec: { ...(taints ? { taints } : {}), ...(cordoned ? { unschedulable: true } : {}) },
    status: {
      allocatable,
      ...(reclaimable ? { reclaimable } : {}),
      conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
      images: Object.entries(images).map(([image, sizeBytes]) => ({ names: [image], sizeBytes })),
      ...(devices ? { devices: devices.map((one) => ({ name: one })) } : {}),
      ...(provisionsVolumes ? { volumeDirectory: '/volumes' } : {}),
      ...(volumeTypes ? { volumeTypes } : {}),
      ...(words.oldAgent
        ? { nodeInfo: { kubeletVersion: words.oldAgent } as Node['status']['nodeInfo'] }
        : {}),
      ...(words.runtimeHandlers ? { runtimeHandlers: words.runtimeHandlers.map((name) => ({ name })) } : {}),
    },
  };
}

export function taskOf(name: string, words: TestTaskOptions = {}): Task {
  const { requests = {}, containers = [requests], ports = [], created, phase = 'Pending', ...rest } = words;
  const { labels, namespace = 'default', ...spec } = rest;
  const withPorts = ports.map((port) => ({ protocol: 'TCP' as const, ...port }));
  return {
    apiVersion: Task.apiVersion,
    kind: Task.kind,
    metadata: {
      namespace,
      name,
      uid: `uid-of-${name}`,
      ...(labels ? { labels } : {}),
      creationTimestamp: created ?? '2030-01-01T00:00:00Z',
    },
    spec: {
      terminationGracePeriodSeconds: 30,
      schedulerName: 'default-scheduler',
      ...spec,
      containers: containers.map((asks, index) => ({
        name: `c${index}`,
        command: ['true'],
        resources: { requests: asks },
        ...(index === 0 && withPorts.length > 0 ? { ports: withPorts } : {}),
      })),
    },
    status: { phase },
  };
}

export class CoreCluster {
  readonly events: ClusterEvent[] = [];
  readonly state = new ClusterState((event) => this.events.push(event));
  readonly profile = new Profile();

  constructor(nodes: Record<string, TestNodeOptions> = {}) {
    for (const [name, words] of Object.entries(nodes)) this.state.setNode(nodeOf(name, words));
  }

  /** Adds a task that is already bound to `node`, bypassing the scheduler. */
  run(name: string, node: string, words: TestTaskOptions = {}): this {
    this.state.setTask(taskOf(name, { ...words, nodeName: node }));
    return this;
  }

  decide(words: TestTaskOptions = {}, name = 'asked'): Decision {
    return scheduleTask(this.profile, this.state.snapshot, schedulingTask(taskOf(name, words)));
  }

  /** Returns the chosen node, or the message that explains why no node fits. */
  answer(words: TestTaskOptions = {}): string {
    const decision = this.decide(words);
    return decision.node ?? decision.explanation.message;
  }
}
