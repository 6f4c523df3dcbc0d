/** Builds the privileged tasks that run an operator's commands in a node's file system. Pure functions. */
import { systemNamespace } from '../../../api/kinds/names.ts';
import type { Node, NodeMaintenance, Task } from '../../../api/kinds/resources.ts';
import { ownerReference } from '../../../api/meta/object-meta.ts';
import type { Draft } from '../../../client/client.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import { escapeVariables } from '../../toolkit/escape-variables.ts';

type SpecDraft = NonNullable<Draft<Task>['spec']>;
type ContainerDraft = NonNullable<SpecDraft['containers']>[number];
export type CommandStep = 'update' | 'reboot' | 'check';

export const hostRoot = '/host';
/** Label on Task, set by the node maintenance controller. The name of the task's NodeMaintenance. */
const maintenanceLabel = 'gantry.dev/maintenance';
/** Label on Task, set by the node maintenance controller. The task's step: `update`, `reboot` or `check`. */
export const stepLabel = 'gantry.dev/maintenance-step';
/** The termination message of a reboot task that found no reason to reboot. */
export const rebootNotRequired = 'no reboot is required';

/**
 * The script that runs a maintenance command. It checks the boot ID so that the command does not run a second
 * time after a power loss, which can erase the agent's record that the container has started.
 */
const script = `boot=$1 required=$2; shift 2
if [ -n "$boot" ] && [ "$boot" != "$(cat /proc/sys/kernel/random/boot_id)" ]; then
  echo 'the node has rebooted since this task was created' >&2; exit 1
fi
if [ -n "$required" ]; then
  found=$(chroot ${hostRoot} sh -c 'if [ -e "$1" ]; then echo yes; fi' sh "$required")
  if [ -z "$found" ]; then printf '${rebootNotRequired}' > /dev/termination-log; exit 0; fi
fi
exec chroot ${hostRoot} "$@"`;

export function hostTaskSpec(container: ContainerDraft): SpecDraft {
  return {
    hostPID: true,
    hostIPC: true,
    hostNetwork: true,
    priorityClassName: 'system-node-critical',
    automountServiceAccountToken: false,
    tolerations: [{ operator: 'Exists' }],
    volumes: [{ name: 'host', hostPath: { path: '/' } }],
    containers: [
      {
        name: 'main',
        env: [
          { name: 'NODE_NAME', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } },
          // Without this variable, systemctl ignores requests from a chroot.
          { name: 'SYSTEMD_IGNORE_CHROOT', value: '1' },
        ],
        securityContext: { privileged: true, runAsUser: 0 },
        volumeMounts: [{ name: 'host', mountPath: hostRoot }],
        terminationMessagePolicy: 'FallbackToLogsOnError',
        ...container,
      },
    ],
  };
}

export function shortHash(...values: unknown[]): string {
  return sha256Hex(JSON.stringify(values), 10);
}

/** Returns the task that runs a step's command. The task's name changes with the NodeMaintenance's resourceVersion. */
export function stepTask(
  maintenance: NodeMaintenance,
  node: Node,
  step: CommandStep,
): Draft<Task> & { metadata: { name: string } } {
  const { metadata, spec } = maintenance;
  const nodeName = node.metadata.name;
  const bootId = step === 'check' ? '' : (node.status.nodeInfo?.bootID ?? '');
  const requiredFile =
    step === 'reboot' && spec.reboot.policy === 'IfRequired' ? spec.reboot.requiredFile : '';
  const command = ['sh', '-euc', script, step, bootId, requiredFile, ...(spec[step]?.command ?? [])];
  return {
    metadata: {
      namespace: systemNamespace,
      name: `${metadata.name.slice(0, 40)}-${step}-${shortHash(metadata.uid, metadata.resourceVersion, nodeName)}`,
      labels: { [maintenanceLabel]: metadata.name, [stepLabel]: step },
      ownerReferences: [ownerReference(maintenance)],
    },
    spec: { ...hostTaskSpec({ command: command.map(escapeVariables) }), nodeName, restartPolicy: 'Never' },
  };
}
