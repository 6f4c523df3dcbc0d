/** The Node object this agent wants to be known by. Pure. */
import { isDeepStrictEqual } from 'node:util';
import type { Node, NodeStatus, Taint } from '../../api/kinds/nodes/node.ts';
import { renamedLabels } from '../../api/kinds/nodes/node-labels.ts';
import { taints } from '../../api/kinds/nodes/taints.ts';
import { conditionOf, type NewCondition, withCondition } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { ResourceList } from '../../api/meta/quantity.ts';
import type { Image } from '../images/image-store.ts';
import { allAddresses } from '../network/ip-family.ts';
import type { DriverName } from '../runtime/runtime.ts';
import { architecture, operatingSystem } from './machine.ts';

/** What does not change while the agent lives. */
export interface NodeIdentity {
  name: string;
  address: string;
  /** Beside it, of the other IP family. */
  secondAddress?: string | undefined;
  port: number;
  labels: Record<string, string>;
  /** Those that the node joins with. */
  taints?: readonly Taint[];
  capacity: Record<string, string>;
  /** What tasks may have of it. */
  allocatable: Record<string, string>;
  nodeInfo: NonNullable<NodeStatus['nodeInfo']>;
  /** Where it keeps volumes of claims; absent: it has no place for them. */
  volumeDirectory?: string;
  /** Where addresses of its tasks are taken from, `10.88.1.0/24`, or with a comma one of each IP family; absent: the controllers say it, or tasks have none of their own. */
  taskRange?: string;
  /** GPUs of which tasks may have parts; absent: it was not asked for any. */
  devices?: NonNullable<NodeStatus['devices']>;
  driver: DriverName;
  /** Plain processes are for all tasks, not only for those that say so. */
  plainForAll?: boolean;
  /** Why this driver, for people. */
  driverReason: string;
  /** When this agent process started. Its first status has a later heartbeat, which `gantry join` waits for. */
  startedMs?: number;
}

export interface NodeState {
  /** Of the machine, and of what is there for its tasks. */
  conditions: NewCondition[];
  images: Image[];
  /** What tasks reserve and do not use; absent: nothing is lent. */
  reclaimable?: ResourceList;
  /** Why no tasks can run here; absent: they can. */
  notReady?: { reason: string; message: string };
}

export function nodeLabels({ name, labels: given }: NodeIdentity): Record<string, string> {
  const labels: Record<string, string> = {
    'kubernetes.io/hostname': name,
    'kubernetes.io/os': operatingSystem(),
    'kubernetes.io/arch': architecture(),
    ...given,
  };
  const byOldName = Object.entries(renamedLabels).map(([old, today]) => [old, labels[today]]);
  return { ...Object.fromEntries(byOldName.filter(([, value]) => value !== undefined)), ...labels };
}

function ownTaints({ driver, plainForAll }: NodeIdentity): Taint[] {
  return driver === 'unconfined' && !plainForAll ? [{ key: taints.unconfined, effect: 'NoSchedule' }] : [];
}

/** What a new Node says. */
export function nodeSpec(identity: NodeIdentity): Node['spec'] {
  return { taints: [...ownTaints(identity), ...(identity.taints ?? [])], ...rangesOf(identity) };
}

function rangesOf({ taskRange }: NodeIdentity): Pick<Node['spec'], 'podCIDR' | 'podCIDRs'> {
  const [podCIDR, ...others] = taskRange?.split(',') ?? [];
  return podCIDR === undefined ? {} : { podCIDR, podCIDRs: [podCIDR, ...others] };
}

/** Conditions of others in the present status are kept. */
export function nodeStatus(
  identity: NodeIdentity,
  state: NodeState,
  known: NodeStatus,
  nowMs: number,
): NodeStatus {
  const own: NewCondition[] = [
    ...state.conditions,
    {
      type: 'Unconfined',
      status: identity.driver === 'unconfined' ? 'True' : 'False',
      reason: identity.driver === 'unconfined' ? 'PlainProcesses' : 'Containers',
      message: identity.driverReason,
    },
    state.notReady
      ? { type: 'Ready', status: 'False', ...state.notReady }
      : { type: 'Ready', status: 'True', reason: 'AgentReady', message: 'the agent runs tasks' },
  ];
  const lastHeartbeatTime = heartbeat(known, nowMs, identity.startedMs);
  return {
    ...roomOf(identity, known),
    ...reclaimableOf(state, known),
    conditions: own.reduce(
      (all, condition) => withCondition(all, { ...condition, lastHeartbeatTime }, nowMs),
      known.conditions ?? [],
    ),
    addresses: [
      ...allAddresses(identity).map((address) => ({ type: 'InternalIP' as const, address })),
      { type: 'Hostname', address: identity.name },
    ],
    daemonEndpoints: { kubeletEndpoint: { Port: identity.port } },
    nodeInfo: identity.nodeInfo,
    ...(identity.volumeDirectory === undefined ? {} : { volumeDirectory: identity.volumeDirectory }),
    ...(identity.devices ? { devices: identity.devices } : {}),
    images: state.images.map(({ names, sizeBytes }) => ({ names, sizeBytes })),
  };
}

/** With what people and other programs say that the machine has: resources such as `example.com/dongle`. */
function roomOf(
  { capacity, allocatable }: NodeIdentity,
  known: NodeStatus,
): Pick<NodeStatus, 'capacity' | 'allocatable'> {
  const isAdded = (name: string): boolean => name.includes('/') && !Object.hasOwn(capacity, name);
  const added = Object.fromEntries(Object.entries(known.capacity ?? {}).filter(([name]) => isAdded(name)));
  return { capacity: { ...added, ...capacity }, allocatable: { ...added, ...allocatable } };
}

const nothing: ResourceList = { cpu: '0', memory: '0' };

/** Said from the first time that there is something. */
function reclaimableOf(
  { reclaimable = nothing }: NodeState,
  known: NodeStatus,
): Pick<NodeStatus, 'reclaimable'> {
  const isWorthSaying = known.reclaimable || !isDeepStrictEqual(reclaimable, nothing);
  return isWorthSaying ? { reclaimable } : {};
}

/** The same for so long: that the node is heard its lease says, and each other time would be a write. */
const heartbeatMs = 5 * 60_000;

function heartbeat({ conditions }: NodeStatus, nowMs: number, startedMs = 0): string {
  const { lastHeartbeatTime = '' } = conditionOf(conditions, 'Ready') ?? {};
  const lastMs = Date.parse(lastHeartbeatTime);
  // Timestamps have whole seconds.
  const isOwn = lastMs + 1000 > Math.min(startedMs, nowMs);
  return isOwn && nowMs - lastMs < heartbeatMs ? lastHeartbeatTime : timestamp(nowMs);
}

/** A merge patch with the parts of the status that the server does not know yet; undefined when there are none. */
export function changedStatus(known: NodeStatus, wanted: NodeStatus): Partial<NodeStatus> | undefined {
  const changed = Object.entries(wanted).filter(
    ([field, value]) => !isDeepStrictEqual(known[field as keyof NodeStatus], value),
  );
  if (changed.length === 0) return undefined;
  const gone = Object.keys(known.allocatable ?? {}).filter((name) => !wanted.allocatable?.[name]);
  const allocatable = { ...wanted.allocatable, ...Object.fromEntries(gone.map((name) => [name, null])) };
  return {
    ...Object.fromEntries(changed),
    ...(gone.length > 0 ? { allocatable } : {}),
  } as Partial<NodeStatus>;
}

/** Labels, taints and the range of ours that the object lacks; undefined when it has them all. */
export function missingMarks(node: Node, identity: NodeIdentity): Record<string, unknown> | undefined {
  const has = node.metadata.labels ?? {};
  const labels = Object.entries(nodeLabels(identity)).filter(([key, value]) => has[key] !== value);
  const present = node.spec.taints ?? [];
  const lacking = ownTaints(identity).filter(({ key }) => !present.some((taint) => taint.key === key));
  const spec = {
    ...(lacking.length > 0 ? { taints: [...present, ...lacking] } : {}),
    ...(node.spec.podCIDR === undefined ? rangesOf(identity) : {}),
  };
  if (labels.length === 0 && Object.keys(spec).length === 0) return undefined;
  return { metadata: { labels: Object.fromEntries(labels) }, spec };
}
