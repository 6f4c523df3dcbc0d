/**
 * The mounter of `cephfs` PersistentVolumes, which include those of shared storage. It runs one `ceph-fuse`
 * for each volume. That process detaches from the agent, so the mount survives a restart of the agent.
 */
import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { Secret } from '../../../api/kinds/resources.ts';
import {
  monitorsSecretKey,
  sessionNodeKey,
  sharedAttachmentId,
  sharedVolumeType,
} from '../../../api/kinds/storage/shared-storage.ts';
import { toolEnvironment, tryCommand } from '../../command.ts';
import { withApiTimeout } from '../api-timeout.ts';
import { type CephfsOptions, forgetAttachment, mountWhileAttached } from '../cephfs-attachment.ts';
import { cephFuse, stopClients } from '../cephfs-clients.ts';
import { isBrokenMount } from '../mount-probes.ts';
import type { Mounter, VolumeUse } from '../mounter.ts';
import { isMountPoint, unmountAt } from '../task-directory.ts';
import type { VolumePlugin } from './volume-plugin.ts';

interface CephfsSource {
  monitors?: string[];
  path?: string;
  user?: string;
  readOnly?: boolean;
  secretRef?: { name?: string; namespace?: string };
}

const timeoutMs = 45_000;

export const cephfs: VolumePlugin<'cephfs'> = { mounter: cephfsMounter };

function cephfsMounter(options: CephfsOptions): Mounter {
  const { clock } = options;
  const directories = toolEnvironment.PATH.split(':');
  return {
    types: () => (directories.some((each) => existsSync(join(each, cephFuse))) ? [sharedVolumeType] : []),

    async mount(use, signal) {
      const path = await realMountPoint(use);
      const mount = async (): Promise<void> => {
        if (await isAlive(path, signal)) return;
        await forgetAttachment(path);
        await stopClients(path, { signal: 'SIGKILL', timeoutMs, clock });
        await unmountAt(path);
        await startClient({ ...use, mountPoint: path }, options, signal);
      };
      const volume = use.readOnly ? undefined : sharedAttachmentId(use.volume);
      const unmount = (): Promise<void> => endMount(path, options);
      if (volume) await mountWhileAttached({ volume, mountPoint: path, mount, unmount, signal }, options);
      else await mount();
      // As in Kubernetes, a task does not change the group of files that tasks on other nodes may be using.
      return { path, appliesFsGroup: use.accessMode !== 'ReadWriteMany' };
    },

    async unmount(use, { isLast }) {
      if (isLast) await endMount(await realMountPoint(use), options);
    },
  };
}

/** Returns only after the mount's writes have reached Ceph, so that the volume's next user finds them. */
async function endMount(path: string, { clock }: CephfsOptions): Promise<void> {
  await forgetAttachment(path);
  await unmountAt(path);
  if (!(await stopClients(path, { signal: 'SIGTERM', timeoutMs, clock })))
    throw new Error('Ceph has not accepted the remaining writes yet');
}

async function realMountPoint({ mountPoint }: VolumeUse): Promise<string> {
  return join(await realpath(dirname(mountPoint)), basename(mountPoint));
}

/** Returns false if nothing is mounted, `ceph-fuse` has died, or Ceph has evicted it. Throws if the mount hangs. */
async function isAlive(path: string, signal: AbortSignal): Promise<boolean> {
  return (await isMountPoint(path)) && !(await isBrokenMount(path, signal));
}

async function startClient(
  { volume, mountPoint }: VolumeUse,
  { node, client, clock }: CephfsOptions,
  signal: AbortSignal,
): Promise<void> {
  const { monitors = [], path = '/', user = 'admin', ...source } = volume.spec.cephfs as CephfsSource;
  const { name, namespace } = source.secretRef ?? {};
  if (!name || !namespace) throw new Error('spec.cephfs.secretRef needs a name and a namespace');
  const { data = {} } = await withApiTimeout(clock, client.get(Secret, { namespace, name }));
  const secret = (key: string): string =>
    Buffer.from(data[key] ?? '', 'base64')
      .toString()
      .trim();
  if (!/^[\w+/=]+$/.test(secret('key'))) throw new Error(`Secret ${name} has no Ceph key under "key"`);
  const args = [
    '--conf=/dev/null',
    '--keyring=/dev/null',
    '--admin-socket=',
    '--log-file=',
    // Turn off debug logging. By default, the client formats messages for every request, and keeps them in memory.
    '--debug-client=0/0',
    '--debug-objectcacher=0/0',
    `--name=client.${user}`,
    `--mon-host=${secret(monitorsSecretKey) || monitors.join()}`,
    `--client-mountpoint=${path}`,
    `--client-metadata=${sessionNodeKey}=${node}`,
    '--client-mount-timeout=30',
    // Let the kernel check permissions. It knows the groups and capabilities of a process, and Ceph's own check
    // does not.
    '--fuse-default-permissions=true',
    '--client-permissions=false',
    ...(source.readOnly ? ['-o', 'ro'] : []),
    mountPoint,
  ];
  // Pass the key in the environment, because every user of the node can read a process's arguments.
  const env = { ...toolEnvironment, CEPH_ARGS: `--key=${secret('key')}` };
  const { exitCode, stderr } = await tryCommand(cephFuse, args, { env, signal, timeoutMs });
  if (exitCode !== 0) throw new Error(`${cephFuse}: ${stderr.trim().split('\n').slice(-2).join('; ')}`);
}
