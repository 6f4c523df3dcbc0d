/**
 * Builds the objects that exist only during a move: the new volumes, the Secret with the move's own TLS key, and
 * the two data tasks. Their names derive from the move's UID, and an annotation leads back to the move.
 * Pure functions.
 */

import { systemNamespace, taskNetworksCondition } from '../../../../api/kinds/names.ts';
import type {
  Node,
  PersistentVolume,
  Secret,
  StorageClass,
  Task,
  VolumeMove,
} from '../../../../api/kinds/resources.ts';
import { encryptedParameter, isEncryptedVolume } from '../../../../api/kinds/storage/encrypted-volume.ts';
import { bytesOf } from '../../../../api/kinds/storage/local-volume.ts';
import type { ClaimedVolume } from '../../../../api/kinds/storage/move-rules.ts';
import { taskAddress } from '../../../../api/kinds/tasks/task-address.ts';
import { isConditionTrue } from '../../../../api/meta/conditions.ts';
import { type KubeObject, keyOf } from '../../../../api/meta/object-meta.ts';
import type { DeepPartial, Draft } from '../../../../client/client.ts';
import { familyOf, hostAndPort } from '../../../../lib/ip-address.ts';
import { replacementVolume } from '../claim-switch.ts';
import { dataTask, scratchVolume } from '../data-task.ts';
import { receiverScript, senderScript } from './scripts.ts';

/** Annotation on the objects that a VolumeMove creates, set by its controller. The `namespace/name` of the move. */
export const moveAnnotation = 'gantry.dev/volume-move';
/** Annotation on Task, set by the volume move controller. "true" on the sender once the volumes have no writers. */
export const finishAnnotation = 'gantry.dev/finish-move';

const idOf = ({ metadata: { uid = '' } }: VolumeMove): string => uid.slice(-12);

/** Tells the objects of this move from those of an earlier move with the same name. */
export function isNamedFor(move: VolumeMove, { metadata }: KubeObject): boolean {
  return metadata.name.endsWith(idOf(move));
}

export function transferName(move: VolumeMove, part: 'sender' | 'receiver' | 'key'): string {
  return `move-${part}-${idOf(move)}`;
}

export function targetName(move: VolumeMove, { claim }: Pick<ClaimedVolume, 'claim'>): string {
  return `pvc-${claim.metadata.uid}-${idOf(move)}`;
}

export function targetVolume(
  { move, target: node }: Transfer,
  one: ClaimedVolume,
  storageClass: StorageClass | undefined,
): PersistentVolume {
  const directory = node.status.volumeDirectory ?? '';
  // The class may have been deleted or replaced, and an encrypted volume stays encrypted all the same.
  const parameters = {
    ...storageClass?.parameters,
    ...(isEncryptedVolume(one.volume) && { [encryptedParameter]: 'true' }),
  };
  const place = {
    name: targetName(move, one),
    node: node.metadata.name,
    directory,
    storageClass: { parameters },
  };
  const target = replacementVolume(one.claim, place);
  const { capacity } = (bytesOf(one.volume) > bytesOf(target) ? one.volume : target).spec;
  const { labels } = one.volume.metadata;
  const annotations = { ...target.metadata.annotations, [moveAnnotation]: keyOf(move) };
  return {
    ...target,
    metadata: { ...target.metadata, annotations, ...(labels ? { labels } : {}) },
    spec: { ...target.spec, capacity },
  };
}

export function keySecret(move: VolumeMove, pem: string): Draft<Secret> {
  const annotations = { [moveAnnotation]: keyOf(move) };
  return {
    metadata: { namespace: systemNamespace, name: transferName(move, 'key'), annotations },
    stringData: { pem },
  };
}

export interface Transfer {
  move: VolumeMove;
  volumes: readonly ClaimedVolume[];
  source: Node;
  target: Node;
}

export function receiverTask(transfer: Transfer, port: number): Draft<Task> {
  const { move, volumes, target } = transfer;
  const address = target.status.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? '';
  return transferTask(transfer, {
    part: 'receiver',
    node: target,
    script: receiverScript,
    env: { PORT: String(port), FAMILY: `ip${familyOf(address) ?? 4}` },
    volumes: volumes.map((one) => ({ name: targetName(move, one) })),
    container: { ports: [{ containerPort: port }] },
  });
}

export function senderTask(transfer: Transfer, receiver: Task): Draft<Task> {
  const port = receiver.spec.containers[0]?.ports?.[0]?.containerPort ?? 0;
  const address = taskAddress(receiver, familyOf(receiver.status.hostIP ?? '')) ?? taskAddress(receiver);
  return transferTask(transfer, {
    part: 'sender',
    node: transfer.source,
    script: senderScript,
    env: { PEER: hostAndPort(address ?? '', port), SIGNAL: '/signal/finish' },
    volumes: transfer.volumes.map(({ volume }) => ({ name: volume.metadata.name, readOnly: true })),
    container: {
      readinessProbe: {
        exec: { command: ['test', '-e', '/work/ready'] },
        periodSeconds: 1,
        timeoutSeconds: 10,
        failureThreshold: 1,
      },
    },
  });
}

interface TransferPart {
  part: 'sender' | 'receiver';
  node: Node;
  script: string;
  env: Record<string, string>;
  volumes: { name: string; readOnly?: boolean }[];
  container: DeepPartial<Task['spec']['containers'][number]>;
}

function transferTask(
  { move, source, target, volumes: moved }: Transfer,
  { part, node, script, env, volumes, container }: TransferPart,
): Draft<Task> {
  const finish = { path: 'finish', fieldRef: { fieldPath: `metadata.annotations['${finishAnnotation}']` } };
  const { metadata, spec } = dataTask({
    name: transferName(move, part),
    purpose: 'move',
    node: node.metadata.name,
    script,
    env: {
      ...env,
      VOLUMES: '/volumes',
      WORK: '/work',
      TMPDIR: '/work',
      PEM: '/key/pem',
      // A placeholder. The agent replaces it with the command that runs blocks/main.ts.
      GANTRY_BLOCK_COPY: 'false',
    },
    mounts: {
      ...Object.fromEntries(volumes.map((one, index) => [`/volumes/${index}`, { persistentVolume: one }])),
      // The scripts keep lists of file names here.
      '/work': scratchVolume(moved.some(({ volume }) => isEncryptedVolume(volume))),
      '/key': { secret: { secretName: transferName(move, 'key'), defaultMode: 0o400 } },
      '/signal': { downwardAPI: { items: [finish] } },
    },
  });
  // Prefer task networks: agents open the nodes' firewalls for traffic between task addresses, not for host ports.
  const hostNetwork = ![source, target].every(({ status }) =>
    isConditionTrue(status.conditions, taskNetworksCondition),
  );
  return {
    metadata: { ...metadata, annotations: { ...metadata.annotations, [moveAnnotation]: keyOf(move) } },
    spec: { ...spec, hostNetwork, containers: spec?.containers?.map((main) => ({ ...main, ...container })) },
  };
}
