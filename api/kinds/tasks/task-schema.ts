/** The Task schema and the types derived from it. Defaulting, validation and columns are in task.ts. */

import type { Static } from 'typebox';
import Type from 'typebox';
import { names } from '../names.ts';
import { usageTotalsShape } from '../nodes/usage-totals.ts';
import {
  closedObject,
  conditionsShape,
  count,
  describedObject,
  flag,
  list,
  mapOf,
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
import { membershipShape } from './membership.ts';
import { pullFailureCauses } from './pull-failure.ts';
import { runPolicyShape } from './run-policy.ts';
import { resourcesShape } from './task-container.ts';
import { ephemeralContainerShape } from './task-ephemeral.ts';
import { outputsShape } from './task-outputs.ts';
import { taskPhases } from './task-phase.ts';
import { templateSpecFields } from './task-spec.ts';

const claimVolumeShape = closedObject({
  volumeName: text('The name of the PersistentVolume.'),
  accessMode: oneOf(
    ['ReadWriteOnce', 'ReadOnlyMany', 'ReadWriteMany', 'ReadWriteOncePod'],
    'The access mode with which the task uses the volume.',
  ),
});
export type ClaimVolume = Static<typeof claimVolumeShape>;

const executorShape = describedObject(
  "The Mesos executor that runs this task. If set, the node agent does not start the task's own containers.",
  {
    task: text(
      'The name of another task that is the Mesos executor for this task. An executor is a program from a Mesos framework that runs tasks for that framework. Both tasks must be on the same node and in the same namespace.',
      { minLength: 1 },
    ),
    info: text('The Mesos TaskInfo, as JSON, that is passed to the executor.'),
    group: optional(
      describedObject('The Mesos task group that the task belongs to.', {
        name: text(
          'The name of the Mesos task group, a set of tasks that are launched together. Must be unique among the groups of the Mesos executor that runs this task.',
          { minLength: 1 },
        ),
        size: count('The number of tasks in the Mesos task group.', { minimum: 1 }),
      }),
    ),
  },
);

const executorOfShape = describedObject(
  'If set, this task is a Mesos executor that runs other tasks. The node agent serves the Mesos executor API to it.',
  {
    framework: text('The Mesos FrameworkInfo, as JSON, of the framework that the executor belongs to.'),
    info: text('The Mesos ExecutorInfo, as JSON, that describes the executor.'),
  },
);

export const taskSpecShape = describedObject(
  'The containers to run, and the constraints on where to run them.',
  {
    ...templateSpecFields,
    ephemeralContainers: optional(
      list(
        ephemeralContainerShape,
        'Debugging containers that were added to the running task through the ephemeralcontainers subresource.',
        {
          maxItems: 50,
          mapKeys: ['name'],
        },
      ),
    ),
    nodeName: optional(
      text(
        'The node that the task is bound to. It is set once, either through the binding subresource or, by a user with permission to bind, when the task is created.',
      ),
    ),
    devices: optional(
      mapOf<number>(
        { type: 'integer', minimum: 1, maximum: 1000 },
        "The milli-GPUs (thousandths of a GPU) allocated to the task on each of the node's GPUs, keyed by device name. Set when the task is bound to a node.",
      ),
    ),
    claimPaths: optional(
      stringMap(
        'The path on the node of each PersistentVolumeClaim, keyed by claim name. Set when the task is bound to a node.',
      ),
    ),
    claimVolumes: optional(
      mapOf<ClaimVolume>(
        claimVolumeShape,
        'The volume of each PersistentVolumeClaim that is not in claimPaths, keyed by claim name. Set when the task is bound to a node.',
      ),
    ),
    lent: optional(
      flag(
        'Whether the task runs on reclaimed resources: cpu and memory that other tasks request but do not use. The task is evicted if those tasks need the resources back. Set when the task is bound.',
      ),
    ),
    runtimeHandler: optional(
      text(
        'The runtime handler that runs the task, such as runsc. The API server sets it from runtimeClassName.',
      ),
    ),
    priority: optional(
      Type.Integer({
        description: 'The priority of the task. The API server sets it from priorityClassName.',
      }),
    ),
    job: optional(text('The name of the job that the task belongs to.')),
    gang: optional(gangShape),
    distributed: optional(membershipShape),
    index: optional(count('The index of the task within its job, starting at 0.')),
    runPolicy: optional(runPolicyShape),
    reservation: optional(
      text(
        'The name of the Reservation for which this task is a placeholder. A placeholder task runs nothing; it only holds capacity for other tasks.',
        {
          minLength: 1,
        },
      ),
    ),
    unit: optional(
      text(
        'If the task runs in a Reservation, the name of the placeholder task whose reserved capacity it uses. Set when the task is bound.',
      ),
    ),
    outputs: optional(
      outputsShape(
        'The small results that the containers write to the files $GANTRY_OUTPUTS/NAME. The task fails if one is missing or invalid.',
      ),
    ),
    maxOutputBytes: optional(
      count(
        'The limit for the total size of the outputs, as JSON. Defaults to 512 KiB, which is also the maximum.',
        {
          maximum: 512 * 1024,
        },
      ),
    ),
    executor: optional(executorShape),
    executorOf: optional(executorOfShape),
    attempt: optional(
      count(
        "The number of earlier attempts to run this task's index in the job. It starts at 0 and increases each time the task is replaced.",
      ),
    ),
  },
);

const containerStateShape = describedObject(
  'The state of a container. Only one of waiting, running and terminated is set.',
  {
    waiting: optional(
      describedObject('Set while the container is waiting to start or restart.', {
        reason: optional(text('The reason for waiting, such as CrashLoopBackOff.')),
        message: optional(text('A human-readable explanation of why the container is waiting.')),
      }),
    ),
    running: optional(
      describedObject('Set while the container is running.', {
        startedAt: optional(time('The time at which the container started.')),
      }),
    ),
    terminated: optional(
      describedObject('Set if the container has terminated.', {
        exitCode: Type.Integer({ description: "The exit code of the container's main process." }),
        signal: optional(
          Type.Integer({ description: 'The number of the signal that terminated the container.' }),
        ),
        reason: optional(
          text(
            'The reason for the termination, such as Completed, Error, OOMKilled, ContainerCannotRun or ContainerStatusUnknown.',
          ),
        ),
        message: optional(text('A human-readable explanation of the termination.')),
        startedAt: optional(time('The time at which the container started.')),
        finishedAt: optional(time('The time at which the container terminated.')),
        containerID: optional(text('The ID of the container that terminated.')),
      }),
    ),
  },
);

const finalStateShape = describedObject(
  "How a deleted task ended. Its Pod shows this state. The task's own phase stays as it was, because being stopped is neither a success nor a failure of its job.",
  {
    phase: oneOf(['Succeeded', 'Failed'], 'The phase that the exit codes of the containers result in.'),
    time: time('The time at which the task had stopped.'),
    containers: list(
      closedObject({ name: text('The name of the container.'), state: containerStateShape }),
      'The last state of each container.',
    ),
  },
);

const volumeMountStatusShape = describedObject('The status of one volume mount.', {
  name: text('The name of the volume.'),
  mountPath: text('The path at which the volume is mounted in the container.'),
  readOnly: optional(flag('Whether the mount is read-only.')),
  recursiveReadOnly: optional(
    text(
      'For a read-only mount, whether the file systems that are mounted below it are read-only too: Enabled or Disabled.',
    ),
  ),
});

const containerStatusShape = describedObject('The status of one container.', {
  name: text('The name of the container.'),
  ready: flag('Whether the container is running and passes its readiness probe, if it has one.'),
  started: optional(
    flag('Whether the container is running and has passed its startup probe, if it has one.'),
  ),
  restartCount: count('The number of times that the node agent has restarted the container.'),
  state: withDefault(containerStateShape, {}),
  lastState: optional(containerStateShape),
  readinessFailure: optional(
    text('A recent error of the failing readiness probe. Unset once the probe passes.'),
  ),
  pullFailure: optional(
    describedObject(
      'Why the last pull failed, if the network or the registry caused it. Unset once a pull succeeds.',
      {
        cause: oneOf([...pullFailureCauses], 'The cause that the node agent determined.'),
        image: text('The image of the container, or of one of its volumes.'),
        host: text('The registry, or the mirror, token service or blob storage that could not be reached.'),
        localCluster: optional(
          flag("Whether the node uses the network and the logins of the user who ran 'gantry up'."),
        ),
      },
    ),
  ),
  failedProbe: optional(
    oneOf(
      ['startup', 'liveness'],
      "The probe whose failure caused the container's last termination. Unset if it was not terminated because of a probe.",
    ),
  ),
  starvedProbe: optional(
    oneOf(
      ['startup', 'liveness', 'readiness'],
      'The probe that timed out while the container waited for CPU.',
    ),
  ),
  unavailableVolume: optional(text('A volume of the running container that does not work.')),
  peakMemory: optional(
    text(
      "The container's highest memory usage before its last termination, such as 64Mi. Set only if the kernel killed one of its processes for lack of memory.",
    ),
  ),
  resources: optional(resourcesShape),
  allocatedResources: optional(
    quantities('The resource requests that are allocated to the container on the node.'),
  ),
  cpus: optional(
    text(
      "The CPU cores assigned exclusively to the container, such as 2-3. Requires the node agent's --cpu-policy static.",
    ),
  ),
  volumeMounts: optional(list(volumeMountStatusShape, "The status of the container's volume mounts.")),
  image: optional(text('The image that the container runs.')),
  imageID: optional(text('The ID of the image that the container runs.')),
  containerID: optional(text('The ID of the container.')),
  pid: optional(
    Type.Integer({ description: "The PID of the container's main process, in the node's PID namespace." }),
  ),
});

/** A structured explanation of why a task is pending. */
const pendingShape = describedObject('Explains why the task is still pending.', {
  reason: text('A machine-readable CamelCase reason, such as Unschedulable or NoNodes.'),
  message: text('A human-readable, one-line explanation of why the task is pending.'),
  since: time('The time at which the task became pending for its current reason.'),
  nodes: optional(
    describedObject('How many nodes the scheduler evaluated, and why it rejected them.', {
      total: count('The number of nodes that the scheduler evaluated.'),
      rejected: list(
        closedObject({
          filter: text('The scheduler filter plugin that rejected the nodes counted in this entry.'),
          reason: text('Why the pending task cannot run on this group of nodes.'),
          count: count('The number of nodes rejected for this reason.'),
        }),
        'The nodes that the scheduler rejected for this task, counted by filter plugin and reason, with the largest group first.',
      ),
    }),
  ),
  nodePool: optional(
    text('For batch work that no existing node could run, a node pool whose machines could.'),
  ),
  tooLarge: optional(
    Type.Boolean({
      description:
        "True if the task's requests exceed the allocatable resources of every node that could otherwise run it.",
    }),
  ),
  closest: optional(
    describedObject(
      'The node that comes closest to having enough resources for the task, and the resources that it lacks.',
      {
        node: text(
          'The name of the node that comes closest to having enough free resources for the pending task.',
        ),
        short: stringMap('The additional amount of each resource that the node would need to fit the task.'),
      },
    ),
  ),
});

const usageShape = describedObject("A summary of the task's recent resource usage.", {
  time: time(
    'The time at which this usage summary was computed. The node agent updates the summary only when the usage changes by more than 10%, so this time can be old.',
  ),
  windowSeconds: count(
    'The length in seconds of the window over which the usage percentiles (p50, p95, p99) and the peak were measured. At most five minutes.',
  ),
  p50: quantities(
    'The median cpu and memory usage during the measurement window (windowSeconds). Memory is measured as the working set.',
  ),
  p95: quantities(
    "The 95th percentile of the task's CPU and memory usage during the measurement window (windowSeconds).",
  ),
  p99: quantities("The 99th percentile of the task's CPU and memory usage over the last windowSeconds."),
  peak: quantities("The task's highest cpu and memory usage during the measurement window (windowSeconds)."),
  containers: optional(
    list(
      closedObject({
        name: text('The name of the container.'),
        p50: quantities("The container's median CPU and memory usage over the last windowSeconds."),
        p95: quantities(
          "The 95th percentile of the container's cpu and memory usage during the measurement window (windowSeconds).",
        ),
        peak: quantities(
          "The container's highest measured CPU and memory usage during the measurement window (windowSeconds).",
        ),
      }),
      'The resource usage of each running container. Set only if the task has more than one container.',
      { mapKeys: ['name'] },
    ),
  ),
});

export const taskStatusShape = describedObject(
  'The most recently observed state of the task, as reported by the node agent.',
  {
    phase: withDefault(oneOf(taskPhases, 'The lifecycle phase of the task.'), 'Pending'),
    reason: optional(
      text('A machine-readable CamelCase reason for the phase, such as NodeLost, OOMKilled or Evicted.'),
    ),
    message: optional(text('A human-readable explanation of the phase.')),
    conditions: optional(conditionsShape),
    containerStatuses: optional(
      list(containerStatusShape, 'The status of each container.', { mapKeys: ['name'] }),
    ),
    ephemeralContainerStatuses: optional(
      list(containerStatusShape, 'The status of each ephemeral container.', { mapKeys: ['name'] }),
    ),
    initContainerStatuses: optional(
      list(containerStatusShape, 'The status of each init container, in the order of the spec.', {
        mapKeys: ['name'],
      }),
    ),
    pending: optional(pendingShape),
    nominatedNodeName: optional(
      text(
        'The node on which preemption is freeing capacity for this task. The task is bound once the preempted tasks have terminated.',
      ),
    ),
    qosClass: optional(
      oneOf(
        ['Guaranteed', 'Burstable', 'BestEffort'],
        'The quality of service class, derived from the requests and limits. When a node runs out of memory, BestEffort tasks are killed first and Guaranteed tasks last.',
      ),
    ),
    usage: optional(usageShape),
    usageTotals: optional(usageTotalsShape),
    outputs: optional(
      stringMap(
        'The outputs of a task that has succeeded. A string is plain text, and any other type is JSON.',
      ),
    ),
    hostIP: optional(text('The IP address of the node.')),
    hostIPs: optional(
      list(Type.String(), 'The IP addresses of the node, one per IP family on a dual-stack node.', {
        maxItems: 2,
      }),
    ),
    addresses: optional(
      list(
        Type.String(),
        "The IP addresses at which the task's ports are reachable: the node's addresses with host networking, and the task's own otherwise.",
        {
          maxItems: 2,
        },
      ),
    ),
    listeningPorts: optional(
      list(
        closedObject({
          port: count('The port number.'),
          loopbackOnly: optional(
            flag('Whether the port is open only on a loopback address, such as 127.0.0.1.'),
          ),
        }),
        'The TCP ports on which the task listens. The node agent checks about once a minute, and more often after a start. Unset if there are none, or if the agent cannot list them all.',
      ),
    ),
    connectedServices: optional(
      list(
        closedObject({
          namespace: text('The namespace of the Service.'),
          name: text('The name of the Service.'),
          port: count('The port to which the task connected.'),
        }),
        'The first 16 Services to which the task was seen to have a TCP connection. The node agent looks whenever it checks listeningPorts, so it can miss short connections. Unset with host networking.',
      ),
    ),
    startTime: optional(time('The time at which the node agent accepted the task.')),
    finishTime: optional(time("The time at which the task's last container terminated.")),
    finalState: optional(finalStateShape),
    observedGeneration: optional(
      Type.Integer({ description: 'The metadata.generation that the status is based on.' }),
    ),
    executorStatus: optional(
      text(
        "The last Mesos TaskStatus, as JSON, that the task's executor reported, or that the node agent reported on its behalf.",
      ),
    ),
  },
);

export const taskShape = objectShape(
  names.Task,
  'One instance of a job: a group of containers that run together on one node. The equivalent of a Kubernetes Pod.',
  { spec: taskSpecShape, status: withDefault(taskStatusShape, {}) },
);

export type Task = Static<typeof taskShape>;
export type TaskSpec = Static<typeof taskSpecShape>;
export type TaskStatus = Static<typeof taskStatusShape>;
export type VolumeMountStatus = Static<typeof volumeMountStatusShape>;
export type ContainerStatus = Static<typeof containerStatusShape>;
export type ContainerState = Static<typeof containerStateShape>;
export type Pending = Static<typeof pendingShape>;
