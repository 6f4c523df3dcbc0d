/** What a Task looks like: its schema, and the types that follow from it. task.ts says how it behaves. */
import type { Static } from 'typebox';
import Type from 'typebox';
import { names } from '../names.ts';
import {
  closedObject,
  conditionsShape,
  count,
  flag,
  list,
  objectShape,
  oneOf,
  optional,
  quantities,
  stringMap,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { gangShape } from './gang.ts';
import { runPolicyShape } from './run-policy.ts';
import { resourcesShape } from './task-container.ts';
import { ephemeralContainerShape } from './task-ephemeral.ts';
import { taskPhases } from './task-phase.ts';
import { templateSpecFields } from './task-spec.ts';

const executorShape = closedObject(
  {
    task: text('Task of the executor, on the same node and in the same namespace.', { minLength: 1 }),
    info: text('What the executor is told of it: a TaskInfo of Mesos, in JSON.'),
    group: optional(
      closedObject({
        name: text('Its own among the groups of the executor.', { minLength: 1 }),
        size: count('How many tasks are in it.', { minimum: 1 }),
      }),
    ),
  },
  { description: 'The program that runs this task. None of its containers is started.' },
);

const executorOfShape = closedObject(
  {
    framework: text('Whose tasks they are: a FrameworkInfo of Mesos, in JSON.'),
    info: text('What the program is: an ExecutorInfo of Mesos, in JSON.'),
  },
  { description: "Its program runs other tasks. The node serves it the API of Mesos' executors." },
);

export const taskSpecShape = closedObject(
  {
    ...templateSpecFields,
    ephemeralContainers: optional(
      list(ephemeralContainerShape, 'Added while it runs, through the subresource ephemeralcontainers.', {
        maxItems: 50,
        mapKeys: ['name'],
      }),
    ),
    nodeName: optional(
      text(
        'Node the task is bound to. Set once, through the binding subresource, or with the new task by those who may bind.',
      ),
    ),
    devices: optional(
      Type.Unsafe<Record<string, number>>({
        type: 'object',
        additionalProperties: { type: 'integer', minimum: 1, maximum: 1000 },
        description:
          'Thousandths of the GPUs of the node that are set aside for it, by name. Set when it is bound.',
      }),
    ),
    claimPaths: optional(
      stringMap('Where on the node the volumes of its claims are, by claim. Set when it is bound.'),
    ),
    lent: optional(
      flag(
        'Whether its cpu and memory are what others reserve and do not use: it ends when they want it back. Set when it is bound.',
      ),
    ),
    priority: optional(Type.Integer({ description: 'Resolved from priorityClassName by the server.' })),
    job: optional(text('Job this task belongs to.')),
    gang: optional(gangShape),
    index: optional(count("Which of the job's tasks this is, from 0.")),
    runPolicy: optional(runPolicyShape),
    reservation: optional(
      text('Reservation that this is a unit of: it keeps room for others, and runs nothing.', {
        minLength: 1,
      }),
    ),
    unit: optional(text('Unit of a reservation, a task, whose room it uses. Set when it is bound.')),
    offline: optional(flag('Whether its own network leads nowhere. Needs hostNetwork: false.')),
    executor: optional(executorShape),
    executorOf: optional(executorOfShape),
    attempt: optional(count('How often this index was tried before, from 0; grows with every replacement.')),
  },
  { description: 'What runs, and where.' },
);

const containerStateShape = closedObject(
  {
    waiting: optional(closedObject({ reason: optional(Type.String()), message: optional(Type.String()) })),
    running: optional(closedObject({ startedAt: optional(time('When it started.')) })),
    terminated: optional(
      closedObject({
        exitCode: Type.Integer(),
        signal: optional(Type.Integer()),
        reason: optional(text('Completed, Error, OOMKilled, ContainerCannotRun, ContainerStatusUnknown.')),
        message: optional(Type.String()),
        startedAt: optional(time('When it started.')),
        finishedAt: optional(time('When it ended.')),
        containerID: optional(Type.String()),
      }),
    ),
  },
  { description: 'One of waiting, running and terminated.' },
);

const containerStatusShape = closedObject(
  {
    name: Type.String(),
    ready: flag('Whether it runs and its readiness probe, if there is one, passes.'),
    started: optional(flag('Whether it runs and its startup probe, if there is one, has passed.')),
    restartCount: count('How often the agent started it again.'),
    state: withDefault(containerStateShape, {}),
    lastState: optional(containerStateShape),
    failedProbe: optional(
      oneOf(['startup', 'liveness'], 'The probe for whose failure it was last ended; absent: for none.'),
    ),
    resources: optional(resourcesShape),
    allocatedResources: optional(quantities('Requests that are set aside for it on the node.')),
    cpus: optional(
      text('Cores of its node that are its alone, such as 2-3 (agent flag --cpu-policy static).'),
    ),
    image: optional(Type.String()),
    imageID: optional(Type.String()),
    containerID: optional(Type.String()),
    pid: optional(
      Type.Integer({ description: "Process id of the container's first process, in the node's namespace." }),
    ),
  },
  { description: 'How one container is doing.' },
);

/** The structured answer to "why is it pending?". */
const pendingShape = closedObject(
  {
    reason: text('One CamelCase word: Unschedulable, NoNodes, …'),
    message: text('The same for people, in one line.'),
    since: time('Since when it has been pending for this reason.'),
    nodes: optional(
      closedObject({
        total: count('Nodes looked at.'),
        rejected: list(
          closedObject({
            filter: text('The plugin that said no.'),
            reason: text('What it said.'),
            count: count('How many nodes it said it of.'),
          }),
          'Rejections, grouped, most frequent first.',
        ),
      }),
    ),
    closest: optional(
      closedObject({
        node: text('The node that lacks the least.'),
        short: stringMap('What it lacks, per resource.'),
      }),
    ),
  },
  { description: 'Why the task is not running yet.' },
);

const usageShape = closedObject(
  {
    time: time('When it was summed up. A steady task is not reported again.'),
    windowSeconds: count('How long it was measured, at most five minutes.'),
    p50: quantities('Half of the time it used no more: cpu, and memory as working set.'),
    p95: quantities('19 of 20 measurements were no more.'),
    p99: quantities('99 of 100 measurements were no more.'),
    peak: quantities('The most that was measured.'),
    containers: optional(
      list(
        closedObject({
          name: Type.String(),
          p50: quantities('Half of the time it used no more.'),
          p95: quantities('19 of 20 measurements were no more.'),
          peak: quantities('The most that was measured.'),
        }),
        'The same for each container that runs, where the task has several.',
        { mapKeys: ['name'] },
      ),
    ),
  },
  { description: 'What the task has used lately.' },
);

export const taskStatusShape = closedObject(
  {
    phase: withDefault(oneOf(taskPhases, 'Where the task is in its life.'), 'Pending'),
    reason: optional(text('One CamelCase word: why it is in this phase (NodeLost, OOMKilled, Evicted, …).')),
    message: optional(Type.String()),
    conditions: optional(conditionsShape),
    containerStatuses: optional(list(containerStatusShape, 'One per container.', { mapKeys: ['name'] })),
    ephemeralContainerStatuses: optional(
      list(containerStatusShape, 'One per ephemeral container.', { mapKeys: ['name'] }),
    ),
    initContainerStatuses: optional(
      list(containerStatusShape, 'One per init container, in their order.', { mapKeys: ['name'] }),
    ),
    pending: optional(pendingShape),
    nominatedNodeName: optional(
      text('Node that room is being made on for the task; it is bound once those in its way have ended.'),
    ),
    qosClass: optional(
      oneOf(
        ['Guaranteed', 'Burstable', 'BestEffort'],
        'Who is the last, and the first, to go when memory runs out.',
      ),
    ),
    usage: optional(usageShape),
    hostIP: optional(text('Address of the node.')),
    hostIPs: optional(
      list(Type.String(), 'The same, where the node has one of each IP family.', { maxItems: 2 }),
    ),
    addresses: optional(
      list(
        Type.String(),
        "Where its ports are reached: the node's address, or its own when it is isolated.",
        {
          maxItems: 2,
        },
      ),
    ),
    startTime: optional(time('When the node took the task on.')),
    finishTime: optional(time('When its last container ended.')),
    observedGeneration: optional(Type.Integer()),
    executorStatus: optional(
      text('What its executor last said of it, or its node for that: a TaskStatus of Mesos, in JSON.'),
    ),
  },
  { description: 'What is, as the node agent last reported it.' },
);

export const taskShape = objectShape(
  names.Task,
  { spec: taskSpecShape, status: withDefault(taskStatusShape, {}) },
  'One instance of a job, placed on one node.',
);

export type Task = Static<typeof taskShape>;
export type TaskSpec = Static<typeof taskSpecShape>;
export type TaskStatus = Static<typeof taskStatusShape>;
export type ContainerStatus = Static<typeof containerStatusShape>;
export type ContainerState = Static<typeof containerStateShape>;
export type Pending = Static<typeof pendingShape>;
