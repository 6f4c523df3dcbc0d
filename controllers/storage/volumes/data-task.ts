/**
 * Defines data tasks, which copy, back up and restore the files of volumes. A data task runs one of the node's
 * programs, such as rsync or restic, in a container that sees only the volumes it works on. A symbolic link in a
 * tenant's volume therefore cannot lead to the node's data. The task runs in kube-system, so tenants cannot read
 * its Secrets, and it survives restarts of the agent and the controllers. Pure functions.
 */

import { systemNamespace } from '../../../api/kinds/names.ts';
import type { Task } from '../../../api/kinds/resources.ts';
import { dataTaskLabel } from '../../../api/kinds/storage/volume-names.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import type { Draft } from '../../../client/client.ts';
import { escapeVariables } from '../../toolkit/escape-variables.ts';

type TaskSpecDraft = NonNullable<Draft<Task>['spec']>;
type VolumeDraft = NonNullable<TaskSpecDraft['volumes']>[number];

export interface DataTask {
  /** Derive the name from the operation's UID and attempt, so that a restarted controller finds the same task. */
  name: string;
  /** The value of the label `gantry.dev/data-task`, such as `backup`. */
  purpose: string;
  node: string;
  /** A shell script. Pass every value that a user chose in `env`, never in this text. */
  script: string;
  env?: Readonly<Record<string, string>>;
  /** The task's volumes, by their path in the container. */
  mounts: Readonly<Record<string, Omit<VolumeDraft, 'name'>>>;
  labels?: Readonly<Record<string, string>>;
  hostNetwork?: boolean;
}

/** What a program needs to read any file and to reproduce its owner, mode, type and attributes. */
const fileCapabilities = ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID', 'MKNOD', 'SETFCAP'];

/** Returns a task that is already bound to its node, so it also runs on a node that is cordoned or tainted. */
export function dataTask(task: DataTask): Draft<Task> {
  const { name, purpose, node, script, env = {}, mounts, labels, hostNetwork } = task;
  const volumes = Object.entries(mounts).map(([mountPath, source], index) => ({
    name: `volume-${index}`,
    mountPath,
    source,
  }));
  return {
    metadata: { name, namespace: systemNamespace, labels: { ...labels, [dataTaskLabel]: purpose } },
    spec: {
      nodeName: node,
      ...(hostNetwork ? { hostNetwork } : {}),
      priorityClassName: 'system-cluster-critical',
      restartPolicy: 'Never',
      automountServiceAccountToken: false,
      terminationGracePeriodSeconds: 5,
      tolerations: [{ operator: 'Exists' }],
      volumes: volumes.map(({ name, source }) => ({ name, ...source })),
      containers: [
        {
          name: 'main',
          command: ['sh', '-euc', escapeVariables(script)],
          env: Object.entries(env).map(([name, value]) => ({ name, value: escapeVariables(value) })),
          volumeMounts: volumes.map(({ name, mountPath }) => ({ name, mountPath })),
          securityContext: {
            allowPrivilegeEscalation: false,
            capabilities: { drop: ['ALL'], add: fileCapabilities },
          },
          terminationMessagePolicy: 'FallbackToLogsOnError',
        },
      ],
    },
  };
}

/** Returns a data task's temporary directory. It is in memory if the task works on encrypted data. */
export function scratchVolume(isEncrypted: boolean): Omit<VolumeDraft, 'name'> {
  return { emptyDir: isEncrypted ? { medium: 'Memory' } : {} };
}

/**
 * Reports whether a data task's container has yet to start. The phase alone does not tell, because it stays Running
 * when a node that has lost its record of the task starts it again.
 */
export function awaitsStart({ status }: Task): boolean {
  return (
    status.phase === 'Pending' ||
    (status.phase === 'Running' && status.containerStatuses?.[0]?.state?.waiting !== undefined)
  );
}

/** The purpose of the data tasks that fill new volumes. */
export const fillPurpose = 'populate';

/**
 * Reports whether a data task delays the deletion of its volumes. A task that has filled a volume delays it until
 * the task is deleted, because the controller must first check that the source stayed intact during the copy.
 */
export function needsItsVolumes({ metadata, status }: Task): boolean {
  return !isTerminal(status.phase) || metadata.labels?.[dataTaskLabel] === fillPurpose;
}
