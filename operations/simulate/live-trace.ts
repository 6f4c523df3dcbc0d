/**
 * Implements `gantry sim --live`. The command submits the tasks of a trace to a cluster of simulated nodes,
 * each at its arrival time. The cluster's real API server, scheduler, controllers and node pools handle the
 * tasks.
 *
 * Invariant: the command runs only if all nodes are simulated. It deletes everything that it created, even if
 * it is interrupted.
 */

import { hostnameLabel } from '../../api/kinds/names.ts';
import { simulatedLabel } from '../../api/kinds/nodes/node-labels.ts';
import { Namespace, Node, NodePool, Task } from '../../api/kinds/resources.ts';
import { bandOf } from '../../api/kinds/scheduling/priority-bands.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client, Draft, Write } from '../../client/client.ts';
import { Informer } from '../../client/informer.ts';
import { sleep } from '../../lib/clock.ts';
import { poll } from '../../lib/poll.ts';
import type { SimTask } from '../../scheduler/sim/trace.ts';
import type { WatchContext } from '../watch/streams.ts';
import { readNodesFile } from './input-files.ts';
import { failMachines } from './live-failures.ts';
import { LiveMeter, type LiveSummary } from './live-meter.ts';
import { chosenLoad, type LoadChoice } from './select-load.ts';

export interface LiveTraceOptions extends LoadChoice, WatchContext {
  /**
   * The path of a file that defines simulated nodes. The nodes are added to the cluster while the trace is
   * replayed.
   */
  nodesFile?: string;
  /** Whether to inject failures of node pool machines. */
  fails?: boolean;
  /** The replay speed: how many seconds of the trace are replayed in one real second. */
  speed: number;
  /** Called before the first task is submitted. */
  onStart: (run: { tasks: number; seconds: number; namespace: string }) => void;
  /**
   * Receives the summary of the run. It is called before the cleanup starts, because the cleanup can be slow
   * or fail.
   */
  onSummary: (summary: LiveSummary) => void;
}

type Run = LiveTraceOptions & { namespace: string };

/** The maximum number of writes per transaction. */
const writesAtOnce = 100;
/**
 * After the whole trace has been submitted, the replay waits for the pending tasks to be scheduled. It gives
 * up when no task has been scheduled for this long.
 */
const idleTimeoutMs = 60_000;
const pollMs = 250;

export async function runLiveTrace(options: LiveTraceOptions): Promise<LiveSummary> {
  const { client, nodesFile, speed } = options;
  const { tasks: trace } = await chosenLoad(options);
  const nodes = nodesFile === undefined ? [] : await readNodesFile(nodesFile, options.onWarning);
  await refuseRealNodes(client);
  if (options.fails && (await client.list(NodePool)).items.length === 0)
    throw new ApiError(
      'Conflict',
      '--failures simulates failures of NodePool machines, but this cluster has no NodePool',
    );
  const { name: namespace } = (await client.create(Namespace, { metadata: { generateName: 'sim-' } }))
    .metadata;
  const seconds = ((trace.at(-1)?.arrival ?? 0) - (trace[0]?.arrival ?? 0)) / speed;
  options.onStart({ tasks: trace.length, seconds, namespace });
  const added: string[] = [];
  try {
    await addNodes(nodes, { ...options, namespace }, added);
    const summary = await measured(trace, { ...options, namespace });
    options.onSummary(summary);
    return summary;
  } finally {
    await client.delete(Namespace, { name: namespace });
    for (const name of added) await client.delete(Node, { name }).catch(undefinedIfNotFound);
  }
}

async function refuseRealNodes(client: Client): Promise<void> {
  const { items } = await client.list(Node);
  if (items.length > 0 && items.every(({ metadata }) => metadata.labels?.[simulatedLabel] !== undefined))
    return;
  throw new ApiError(
    'Conflict',
    "--live requires a cluster with only simulated nodes; start one with 'gantry up --sim 10'",
  );
}

/**
 * Creates the simulated nodes. Each node's name is appended to `added` before the Node object is created. The
 * caller can then clean up that node even if the create request fails.
 */
async function addNodes(
  nodes: readonly Node[],
  { client, namespace, signal }: Run,
  added: string[],
): Promise<void> {
  for (let from = 0; from < nodes.length && !signal.aborted; from += writesAtOnce) {
    const part = nodes
      .slice(from, from + writesAtOnce)
      .map((node, at) => ({ node, name: `${namespace}-${from + at + 1}` }));
    added.push(...part.map(({ name }) => name));
    await client.transact(part.map(({ node, name }) => creation(node, name)));
    await client.transact(part.map(({ node, name }) => report(node, name)));
  }
}

function creation({ metadata, spec }: Node, name: string): Write {
  const labels = { ...metadata.labels, [hostnameLabel]: name, [simulatedLabel]: 'true' };
  const draft: Draft<Node> = { metadata: { name, labels }, spec: { taints: spec.taints ?? [] } };
  return { verb: 'create', resource: Node, draft };
}

function report({ status: { allocatable: given, devices = [] } }: Node, name: string): Write {
  const allocatable = { pods: '250', ...given };
  const status = {
    capacity: allocatable,
    allocatable,
    devices,
    conditions: [{ type: 'Ready', status: 'True' }],
  };
  return {
    verb: 'patch',
    resource: Node,
    key: { name },
    patch: { type: 'merge', body: { status } },
    subresource: 'status',
  };
}

async function measured(trace: readonly SimTask[], run: Run): Promise<LiveSummary> {
  const { client, clock, signal, namespace } = run;
  const meter = new LiveMeter(clock);
  const tasks = new Informer({ client, clock, resource: Task, scope: { namespace } });
  const nodes = new Informer({ client, clock, resource: Node });
  tasks.onChange((change) => meter.taskChanged(change));
  nodes.onChange((change) => meter.nodeChanged(change));
  tasks.start();
  nodes.start();
  try {
    const polling = { clock, intervalMs: pollMs, signal };
    await poll(() => tasks.hasSynced && nodes.hasSynced, polling);
    meter.begin();
    const over = new AbortController();
    const meanwhile = { ...run, signal: AbortSignal.any([signal, over.signal]) };
    const failing = run.fails ? [failMachines(() => nodes.cache.list(), meanwhile)] : [];
    await Promise.all(
      [submit(trace, meanwhile, meter), ...failing].map((one) => one.finally(() => over.abort())),
    );
    await poll(() => meter.waiting === 0 || clock.monotonicMs() - meter.changedMs >= idleTimeoutMs, polling);
    return meter.summary(run.speed);
  } finally {
    await Promise.all([tasks.stop(), nodes.stop()]);
  }
}

async function submit(trace: readonly SimTask[], run: Run, meter: LiveMeter): Promise<void> {
  const { client, clock, signal, speed } = run;
  const beganMs = clock.monotonicMs();
  const dueMs = ({ arrival }: SimTask): number => beganMs + ((arrival - trace[0]!.arrival) * 1000) / speed;
  for (let next = 0; next < trace.length && !signal.aborted;) {
    const nowMs = clock.monotonicMs();
    const due = trace.slice(next, next + writesAtOnce).filter((one) => dueMs(one) <= nowMs);
    const drafts = due.map((one, at) => draftOf(one, `t${next + at}`, run));
    for (const { metadata } of drafts) meter.submitted(metadata.name ?? '');
    if (due.length > 0)
      await client.transact(drafts.map((draft) => ({ verb: 'create', resource: Task, draft })));
    else await sleep(clock, Math.ceil(dueMs(trace[next]!) - nowMs), signal);
    next += due.length;
  }
}

/**
 * Builds a Task for one entry of the trace, with the entry's resource requests and placement constraints. The
 * Task's command is `sleep N`, which a simulated node interprets as a run time of N seconds.
 */
function draftOf({ task, duration }: SimTask, name: string, { namespace, speed }: Run): Draft<Task> {
  const { priority, nodeSelector, affinity, tolerations } = task.spec;
  const command = ['sleep', duration === undefined ? 'infinity' : (duration / speed).toFixed(3)];
  const containers = task.spec.containers.map((one) => ({
    name: one.name,
    command,
    resources: one.resources,
  }));
  const priorityClassName = priority === undefined ? undefined : bandOf(priority);
  const spec = { containers, restartPolicy: 'Never', priorityClassName, nodeSelector, affinity, tolerations };
  return { metadata: { namespace, name }, spec } as Draft<Task>;
}
