/**
 * Builds the objects that `gantry doctor --test` creates. Pure functions.
 *
 * Invariant: one Job owns all other objects and has a deadline, so the cluster also cleans up after a killed run.
 */
import { taskNetworksCondition } from '../../api/kinds/names.ts';
import type { Job, Node, Service, Task } from '../../api/kinds/resources.ts';
import { escapeVariables } from '../../api/kinds/tasks/escape-variables.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import type { OwnerReference } from '../../api/meta/object-meta.ts';
import type { Draft } from '../../client/client.ts';
import { echoPort, echoScript, idleScript, volumePath, volumeScript } from './test-scripts.ts';

/** Label on Task, set by `gantry doctor --test`. The name of the test run, which its other objects have too. */
export const testRunLabel = 'gantry.dev/doctor-run';
/** Label on Task, set by `gantry doctor --test`. The task's name, by which the run's Service selects it. */
export const testTaskLabel = 'gantry.dev/doctor-task';

export interface TestRun {
  name: string;
  namespace: string;
  /** The time after which the cluster deletes the run's objects. */
  lifetimeSeconds: number;
}

export interface OwnedRun extends TestRun {
  owner: OwnerReference;
}

/** A node to test, and the name of its task. The name is also the token that the task prints. */
export interface TestedNode {
  node: Node;
  task: string;
}

type TaskSpec = NonNullable<Draft<Task>['spec']>;

const nobody = 65_534;

const hasTaskNetworks = ({ status }: Node): boolean =>
  isConditionTrue(status.conditions, taskNetworksCondition);

/** Returns the owner of the run. It starts no task, but admission checks its template like the run's tasks. */
export function ownerJob({ name, namespace, lifetimeSeconds }: TestRun): Draft<Job> {
  return {
    metadata: { name, namespace, labels: { [testRunLabel]: name } },
    spec: {
      type: 'Batch',
      parallelism: 0,
      activeDeadlineSeconds: lifetimeSeconds,
      ttlSecondsAfterFinished: 0,
      template: { spec: { restartPolicy: 'Never', containers: [container('true', [], true)] } },
    },
  };
}

/** Returns the task that serves and sends the test's traffic, and whose logs and exec are tested. */
export function mainTask(run: OwnedRun, { node, task }: TestedNode): Draft<Task> {
  const isConfined = !isConditionTrue(node.status.conditions, 'Unconfined');
  const hasNetwork = hasTaskNetworks(node);
  const args = [task, String(run.lifetimeSeconds)];
  return taskOn(run, node, {
    name: task,
    spec: {
      ...(hasNetwork ? { hostNetwork: false } : {}),
      containers: [container(hasNetwork ? echoScript : idleScript, args, isConfined)],
    },
  });
}

/** The volume has a task of its own, so that a node whose volumes fail is still tested otherwise. */
export function volumeTask(run: OwnedRun, tested: TestedNode, storageClassName: string): Draft<Task> {
  const volumeClaimTemplate = {
    metadata: { labels: { [testRunLabel]: run.name } },
    spec: {
      storageClassName,
      accessModes: ['ReadWriteOnce' as const],
      resources: { requests: { storage: '16Mi' } },
    },
  };
  const volumeMounts = [{ name: 'data', mountPath: volumePath }];
  return taskOn(run, tested.node, {
    name: `${tested.task}-volume`,
    spec: {
      securityContext: { fsGroup: nobody },
      volumes: [{ name: 'data', ephemeral: { volumeClaimTemplate } }],
      containers: [{ ...container(volumeScript, [tested.task], true), volumeMounts }],
    },
  });
}

/** Returns a Service with one endpoint. With an endpoint on every node, the agents' work would be quadratic. */
export function testService(run: OwnedRun, { task }: TestedNode): Draft<Service> {
  return {
    metadata: metadataOf(run, run.name),
    spec: {
      selector: { [testTaskLabel]: task },
      ipFamilyPolicy: 'PreferDualStack',
      ports: [{ port: echoPort }],
    },
  };
}

function metadataOf({ name: run, namespace, owner }: OwnedRun, name: string) {
  return { name, namespace, labels: { [testRunLabel]: run }, ownerReferences: [owner] };
}

function taskOn(run: OwnedRun, node: Node, { name, spec }: { name: string; spec: TaskSpec }): Draft<Task> {
  const metadata = metadataOf(run, name);
  const matchFields = [
    { key: 'metadata.name' as const, operator: 'In' as const, values: [node.metadata.name] },
  ];
  return {
    metadata: { ...metadata, labels: { ...metadata.labels, [testTaskLabel]: name } },
    spec: {
      affinity: {
        nodeAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchFields }] },
        },
      },
      tolerations: [{ operator: 'Exists' }],
      preemptionPolicy: 'Never',
      restartPolicy: 'Never',
      automountServiceAccountToken: false,
      terminationGracePeriodSeconds: 1,
      ...spec,
    },
  };
}

/** Returns a container that the Pod Security level `restricted` allows, unless it is to run as a plain process. */
function container(script: string, args: readonly string[], isConfined: boolean) {
  const securityContext = {
    runAsUser: nobody,
    runAsGroup: nobody,
    runAsNonRoot: true,
    capabilities: { drop: ['ALL'] },
  };
  return {
    name: 'main',
    command: ['sh', '-c', escapeVariables(script), 'sh', ...args],
    // Requests of 0 fit on a full node. A ResourceQuota may require all four values.
    resources: { requests: { cpu: '0', memory: '0' }, limits: { cpu: '1', memory: '128Mi' } },
    terminationMessagePolicy: 'FallbackToLogsOnError' as const,
    ...(isConfined ? { securityContext } : {}),
  };
}
