/**
 * `gantry doctor --test`: proves that a cluster works by running tasks on every node, through the API alone.
 *
 * Invariant: every node either passes a step or is named in a problem of that step or of an earlier one.
 */

import { randomBytes } from 'node:crypto';
import { Job, Node, PersistentVolumeClaim, Service, StorageClass, Task } from '../../api/kinds/resources.ts';
import { defaultClassAnnotation, localProvisioner } from '../../api/kinds/storage/volume-names.ts';
import { taskAddresses } from '../../api/kinds/tasks/task-address.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { ownerReference } from '../../api/meta/object-meta.ts';
import type { Draft } from '../../client/client.ts';
import { listAllPages } from '../../client/list-pages.ts';
import { objectPath } from '../../client/resource-path.ts';
import { messageOf } from '../../lib/errors.ts';
import { counted } from '../../lib/plural.ts';
import { growingInterval, poll } from '../../lib/poll.ts';
import { readUpTo } from '../../lib/read-all.ts';
import { reportFailedPulls } from './failed-pulls.ts';
import {
  concurrency,
  forEach,
  nameOf,
  type RunningNode,
  runScript,
  type TestAccess,
  type TestContext,
  withTimeout,
} from './test-context.ts';
import { testNetwork } from './test-network.ts';
import {
  mainTask,
  ownerJob,
  type TestedNode,
  type TestRun,
  testRunLabel,
  volumeTask,
} from './test-objects.ts';
import { type Problem, type TestFinding, TestResults, type TestStep } from './test-results.ts';

/** How long a step waits for its remaining tasks after the last one that started. */
const startTimeoutMs = 60_000;
const logTimeoutMs = 15_000;
const cleanupTimeoutMs = 30_000;

const agentAdvice = "run 'gantry doctor' on that machine, and read 'journalctl -u gantry' there";

/** Runs the test in `namespace`, and deletes its objects. If the signal aborts, the findings are incomplete. */
export async function runClusterTest(access: TestAccess, namespace: string): Promise<TestFinding[]> {
  const { client, signal } = access;
  let nodes: Node[];
  try {
    ({ items: nodes } = await listAllPages(client, Node, { signal }));
  } catch (error) {
    return [setupFailure(error, namespace)];
  }
  const results = new TestResults(nodes.length);
  const name = `gantry-doctor-${randomBytes(3).toString('hex')}`;
  const tested = nodes
    .filter((node) => isTestable(node, results))
    .map((node, index) => ({ node, task: `${name}-${index}` }));
  if (tested.length === 0) {
    const advice = "see 'gantry get nodes', or add a node with 'gantry join'";
    results.add({ check: 'setup', status: 'failure', message: 'no node can run a task', advice });
    return results.findings();
  }
  const run = { name, namespace, lifetimeSeconds: 240 + 60 * Math.ceil(tested.length / concurrency) };
  let job: Job | undefined;
  try {
    // Ctrl-C does not cancel this request, because the cleanup must know whether the job exists.
    job = await client.create(Job, ownerJob(run));
    // The job controller would take a task that the job controls for one of its own.
    const owner = { ...ownerReference(job), controller: false, blockOwnerDeletion: false };
    await reportFailedPulls({ ...access, results });
    await testNodes({ ...access, results, run: { ...run, owner } }, tested, nodes.length === 1);
  } catch (error) {
    results.add(setupFailure(error, namespace));
  }
  if (job) results.add(await cleanUp(access, run));
  return results.findings();
}

function setupFailure(error: unknown, namespace: string): TestFinding {
  const advice = hasReason(error, 'Forbidden', 'Unauthorized', 'Invalid', 'NotFound')
    ? `use an administrator's kubeconfig; if namespace ${namespace} does not allow tasks without an image, choose another with -n`
    : "run 'gantry status', and 'gantry doctor --only host' on each server";
  return { check: 'setup', status: 'failure', message: `cannot run the test: ${messageOf(error)}`, advice };
}

function isTestable({ metadata: { name }, status }: Node, results: TestResults): boolean {
  if (!isConditionTrue(status.conditions, 'Ready'))
    results.fail('tasks', name, { message: 'not tested: the node is not Ready', advice: agentAdvice });
  else if (status.daemonEndpoints === undefined)
    results.skip('tasks', name, {
      message: 'the node has no agent',
      advice: 'a simulated node needs no action',
    });
  else return true;
  return false;
}

async function testNodes(context: TestContext, nodes: readonly TestedNode[], isOnlyNode: boolean) {
  const testMainTasks = async (): Promise<void> => {
    const running = await startMainTasks(context, nodes);
    context.onProgress('testing logs and exec');
    const reachable = new Set<RunningNode>();
    await forEach(running, context.signal, async (node) => {
      const [hasExec] = await Promise.all([testExec(context, node), testLogs(context, node)]);
      if (hasExec) reachable.add(node);
    });
    await testNetwork(
      context,
      running.filter((node) => reachable.has(node)),
      isOnlyNode,
    );
  };
  // Let both finish even if one fails, so that nothing is created after the cleanup.
  for (const outcome of await Promise.allSettled([testMainTasks(), testVolumes(context, nodes)]))
    if (outcome.status === 'rejected') throw outcome.reason;
}

async function startMainTasks(context: TestContext, nodes: readonly TestedNode[]): Promise<RunningNode[]> {
  const { run, results } = context;
  context.onProgress(`starting tasks on ${counted(nodes.length, 'node')}`);
  const tasks = await runTasks(context, nodes, {
    step: 'tasks',
    draftOf: (node) => mainTask(run, node),
    isSettled: ({ status }) => status.phase === 'Running' || isTerminal(status.phase),
  });
  return [...tasks].flatMap(([node, task]) => {
    if (task?.status.phase !== 'Running') {
      results.fail('tasks', nameOf(node), taskProblem(task));
      return [];
    }
    results.pass('tasks', nameOf(node), 'a task is scheduled and starts');
    return { ...node, addresses: taskAddresses(task) };
  });
}

interface TaskBatch {
  step: TestStep;
  draftOf: (node: TestedNode) => Draft<Task>;
  isSettled: (task: Task) => boolean;
}

/**
 * Creates a task for each node, and waits until all are settled or none has settled for a while. Returns the tasks
 * that were created, with undefined for one that was deleted since. Records a failure for the other nodes.
 */
async function runTasks(
  { client, clock, signal, run, results }: TestContext,
  nodes: readonly TestedNode[],
  { step, draftOf, isSettled }: TaskBatch,
): Promise<Map<TestedNode, Task | undefined>> {
  const created = new Map<TestedNode, string>();
  await forEach(nodes, signal, async (node) => {
    try {
      created.set(node, (await client.create(Task, draftOf(node), { signal })).metadata.name);
    } catch (error) {
      results.fail(step, nameOf(node), {
        message: `cannot create a task: ${messageOf(error).replace(new RegExp(`${node.task}\\b`), run.name)}`,
        advice: `check your permissions and the policies of namespace ${run.namespace}, or choose another with -n`,
      });
    }
  });
  let tasks = new Map<TestedNode, Task | undefined>();
  let progress = { waiting: created.size, atMs: clock.monotonicMs() };
  const isOver = async (): Promise<boolean> => {
    const { items } = await listAllPages(client, Task, { ...selectionOf(run), signal });
    const byName = new Map(items.map((task) => [task.metadata.name, task]));
    tasks = new Map(
      nodes.filter((node) => created.has(node)).map((node) => [node, byName.get(created.get(node)!)]),
    );
    const waiting = [...tasks.values()].filter((task) => !task || !isSettled(task)).length;
    if (waiting < progress.waiting) progress = { waiting, atMs: clock.monotonicMs() };
    return waiting === 0 || clock.monotonicMs() - progress.atMs >= startTimeoutMs;
  };
  await poll(isOver, { clock, signal, intervalMs: growingInterval(300) });
  return tasks;
}

const selectionOf = ({ name, namespace }: TestRun) => ({
  namespace,
  labelSelector: `${testRunLabel}=${name}`,
});

/** Explains why a task is not in the state that its step waits for. */
function taskProblem(task: Task | undefined): Problem {
  if (!task)
    return { message: 'the task was deleted during the test', advice: "see 'gantry timeline --warnings -A'" };
  const { spec, status } = task;
  if (spec.nodeName === undefined)
    return {
      message: `the task was not scheduled: ${status.pending?.message ?? 'the scheduler has not processed it'}`,
      advice: "see the node's capacity in 'gantry describe node', and the scheduler in 'gantry status'",
    };
  const { waiting, terminated } = status.containerStatuses?.[0]?.state ?? {};
  const exit = terminated && `exit code ${terminated.exitCode}`;
  const cause = terminated?.message?.trim() || waiting?.message || status.message || exit || waiting?.reason;
  const state = isTerminal(status.phase) ? 'ended' : `is still ${status.phase}`;
  return { message: `the task ${state}${cause ? `: ${cause}` : ''}`, advice: agentAdvice };
}

async function testLogs(context: TestContext, node: RunningNode): Promise<void> {
  const { client, clock, signal, run, results } = context;
  const path = objectPath(Task, { namespace: run.namespace, name: node.task }, 'log');
  const hasToken = async (): Promise<boolean> => {
    const log = await withTimeout(context, logTimeoutMs, (end) => readUpTo(client.stream(path, end), 65_536));
    return log.toString().split('\n').includes(node.task);
  };
  try {
    if (await poll(hasToken, { clock, signal, intervalMs: 500, timeoutMs: logTimeoutMs }))
      return results.pass('logs', nameOf(node), "a task's output is in its log");
    results.fail('logs', nameOf(node), {
      message: "the task's output is not in its log",
      advice: agentAdvice,
    });
  } catch (error) {
    results.fail('logs', nameOf(node), streamProblem(error, node, 'log'));
  }
}

async function testExec(context: TestContext, node: RunningNode): Promise<boolean> {
  const { results } = context;
  try {
    const { exitCode, stdout, stderr } = await runScript(context, node, ['echo "$1"', node.task]);
    if (exitCode !== 0 || stdout !== node.task)
      throw new Error(`echo ended with exit code ${exitCode} and printed "${stdout}${stderr}"`);
    results.pass('exec', nameOf(node), 'a command runs in a task');
    return true;
  } catch (error) {
    const { message, advice } = streamProblem(error, node, 'exec');
    results.fail('exec', nameOf(node), { message: `${message}; the network was not tested`, advice });
    return false;
  }
}

function streamProblem(error: unknown, { node }: TestedNode, subresource: string): Problem {
  if (hasReason(error, 'Forbidden'))
    return { message: `you may not use tasks/${subresource}`, advice: "use an administrator's kubeconfig" };
  const port = node.status.daemonEndpoints?.kubeletEndpoint?.Port;
  return {
    message: messageOf(error),
    advice: `check that the servers can reach TCP port ${port} of that machine, and read 'journalctl -u gantry' there`,
  };
}

async function testVolumes(context: TestContext, nodes: readonly TestedNode[]): Promise<void> {
  const { run, results } = context;
  const className = await disposableClass(context);
  const able = nodes.filter((tested) => {
    if (tested.node.status.volumeDirectory === undefined)
      results.skip('volume', nameOf(tested), {
        message: 'the node provides no volumes',
        advice: "see the condition Unconfined in 'gantry describe node'",
      });
    else if (className === undefined)
      results.skip('volume', nameOf(tested), {
        message: `found no StorageClass of ${localProvisioner} with the reclaim policy Delete`,
        advice: "see 'gantry get storageclasses'",
      });
    else return true;
    return false;
  });
  if (className === undefined) return;
  const tasks = await runTasks(context, able, {
    step: 'volume',
    draftOf: (node) => volumeTask(run, node, className),
    isSettled: ({ status }) => isTerminal(status.phase),
  });
  for (const [node, task] of tasks)
    if (task?.status.phase === 'Succeeded')
      results.pass('volume', nameOf(node), `a task writes and reads a new volume of class ${className}`);
    else results.fail('volume', nameOf(node), taskProblem(task));
}

/** Finds a class whose volumes are on the nodes' own disks, and are deleted with their claims. */
async function disposableClass({ client, signal }: TestContext): Promise<string | undefined> {
  const { items } = await client.list(StorageClass, { signal }).catch((error: unknown) => {
    if (hasReason(error, 'Forbidden')) return { items: [] };
    throw error;
  });
  const usable = items.filter(
    ({ provisioner, reclaimPolicy = 'Delete' }) =>
      provisioner === localProvisioner && reclaimPolicy === 'Delete',
  );
  const preferred = usable.find(({ metadata }) => metadata.annotations?.[defaultClassAnnotation] === 'true');
  return (preferred ?? usable[0])?.metadata.name;
}

/** Deletes the run's job. Unless the user has pressed Ctrl-C, waits until its dependents are deleted too. */
async function cleanUp(
  { client, clock, signal, onProgress }: TestAccess,
  run: TestRun,
): Promise<TestFinding> {
  onProgress('deleting the test objects');
  const selection = { ...selectionOf(run), limit: 1 };
  const isClean = async (): Promise<boolean> => {
    const lists = await Promise.all([
      client.list(Task, selection),
      client.list(PersistentVolumeClaim, selection),
      client.list(Service, selection),
    ]);
    return lists.every(({ items, metadata }) => items.length === 0 && !metadata.continue);
  };
  let message = 'some objects are still being deleted';
  try {
    await client.delete(Job, run, { propagationPolicy: 'Background' }).catch(undefinedIfNotFound);
    if (await poll(isClean, { clock, signal, intervalMs: growingInterval(300), timeoutMs: cleanupTimeoutMs }))
      return { check: 'cleanup', status: 'ok', message: "the test's tasks, claims and Service are deleted" };
  } catch (error) {
    message = `${messageOf(error)}; the objects expire within ${run.lifetimeSeconds / 60} minutes`;
  }
  const advice = `see 'gantry get jobs,tasks,pvc,services -n ${run.namespace} -l ${selection.labelSelector}'`;
  return { check: 'cleanup', status: 'warning', message, advice };
}
