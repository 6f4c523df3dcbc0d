/** When the agent calls a mounter, across several tasks, failures and restarts. */
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { PersistentVolume } from '../../../api/kinds/resources.ts';
import type { Client } from '../../../client/client.ts';
import { systemClock } from '../../../lib/clock.ts';
import { aborted } from '../../../lib/linked-abort.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import type { Mounter } from '../../../nodeagent/volumes/mounter.ts';
import { TaskMounts } from '../../../nodeagent/volumes/task-mounts.ts';
import { VolumeMounts } from '../../../nodeagent/volumes/volume-mounts.ts';

let rootDirectory = '';
let calls: string[] = [];
beforeEach(async () => {
  rootDirectory = await mkdtemp(join(tmpdir(), 'gantry-mounts-'));
  calls = [];
});
afterEach(() => rm(rootDirectory, { recursive: true, force: true }));

const mounter: Mounter = {
  types: () => ['nfs'],
  async mount({ task, volume, mountPoint }, signal) {
    calls.push(`mount ${task.uid}`);
    if (volume.metadata.name === 'broken') throw new Error('access denied by server');
    if (volume.metadata.name === 'hung') await aborted(signal);
    signal.throwIfAborted();
    return { path: mountPoint };
  },
  async unmount({ task }, { isLast }) {
    calls.push(`unmount ${task.uid}${isLast ? ' last' : ''}`);
  },
};

function openNode({ isOnline = true } = {}): Promise<VolumeMounts> {
  const get = async (_kind: unknown, { name }: { name: string }): Promise<PersistentVolume> => {
    if (!isOnline) throw new Error('connection refused');
    return { metadata: { name }, spec: { nfs: {}, accessModes: ['ReadWriteMany'] } } as PersistentVolume;
  };
  const client = { get } as Pick<Client, 'get'>;
  return VolumeMounts.open({ rootDirectory, client, clock: systemClock, mounters: [mounter] });
}

const data = { name: 'data', persistentVolumeClaim: { claimName: 'data' } };

function taskOn(
  node: VolumeMounts,
  uid: string,
  volumeName: string,
  accessMode = 'ReadWriteMany',
): TaskMounts {
  const spec = { volumes: [data], claimVolumes: { data: { volumeName, accessMode } } };
  return new TaskMounts(node, { uid, task: { metadata: { uid, name: uid }, spec } } as unknown as TaskRecord);
}

/** Polls like a task's sync loop: once at first, and again whenever it is woken. */
async function untilDone(poll: (wake: () => void) => boolean): Promise<void> {
  let isDone = false;
  while (!isDone)
    await new Promise<void>((wake) => {
      isDone = poll(wake);
      if (isDone) wake();
    });
}
const mount = (task: TaskMounts): Promise<void> => untilDone((wake) => task.mount('main', [data], wake));
const unmount = (task: TaskMounts): Promise<void> => untilDone((wake) => task.unmount(wake));

it('a restarted agent mounts again without the API server, and unmounts after the last user', async () => {
  const before = await openNode();
  for (const uid of ['a', 'b']) await mount(taskOn(before, uid, 'files'));
  const after = await openNode({ isOnline: false });
  await mount(taskOn(after, 'a', 'files'));
  for (const uid of ['a', 'b']) await unmount(taskOn(after, uid, 'files'));
  expect(calls).toEqual(['mount a', 'mount b', 'mount a', 'unmount a', 'unmount b last']);
  expect((await readdir(rootDirectory, { recursive: true })).sort()).toEqual([
    'volume-mounts',
    'volume-uses',
  ]);
});

it('a mount that hangs delays no other volume, and ends with its task', async () => {
  const node = await openNode();
  const stuck = taskOn(node, 'stuck', 'hung');
  expect(stuck.mount('main', [data], () => {})).toBe(false);
  await mount(taskOn(node, 'other', 'files'));
  await unmount(stuck);
  expect(node.uses.map(({ task }) => task.uid)).toEqual(['other']);
});

it('a failed mount is reported once, retried, and undone when the task ends', async () => {
  const task = taskOn(await openNode(), 'a', 'broken');
  for (const _attempt of [1, 2])
    await expect(mount(task)).rejects.toThrow('cannot mount volume data: access denied by server');
  await unmount(task);
  expect(calls).toEqual(['mount a', 'mount a', 'unmount a last']);
});

it('a ReadOnlyMany claim is read-only even if the task does not say so', async () => {
  const task = taskOn(await openNode(), 'a', 'files', 'ReadOnlyMany');
  await mount(task);
  expect(task.get('data')?.readOnly).toBe(true);
});
