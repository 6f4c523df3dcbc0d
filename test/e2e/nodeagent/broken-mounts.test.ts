// @module-tag release
/** Tests what the agent does when a volume's mount hangs or breaks, with real FUSE mounts. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { PersistentVolume, Task } from '../../../api/kinds/resources.ts';
import { containerHealth } from '../../../api/kinds/tasks/container-health.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { systemClock, VirtualClock } from '../../../lib/clock.ts';
import { NextDeadline } from '../../../lib/next-deadline.ts';
import { tryCommand } from '../../../nodeagent/command.ts';
import { isBrokenMount, MountProbes } from '../../../nodeagent/volumes/mount-probes.ts';
import type { Mounter, VolumeUse } from '../../../nodeagent/volumes/mounter.ts';
import { nfsMounter } from '../../../nodeagent/volumes/plugins/nfs.ts';
import { isMountPoint, unmountAt } from '../../../nodeagent/volumes/task-directory.ts';
import { VolumeMounts } from '../../../nodeagent/volumes/volume-mounts.ts';
import { eventually } from '../../kit/eventually.ts';
import { type FuseMount, fuse, mountFuse } from '../../kit/fuse-mount.ts';
import { needs } from '../../kit/prerequisites.ts';
import { LocalAgent } from './local-agent.ts';

describe('a mount', needs(fuse), () => {
  const agent = new LocalAgent();
  const { signal } = new AbortController();
  /** The latest mount of each task. */
  const mounted = new Map<string, FuseMount>();
  const cleanUps: (() => Promise<void>)[] = [];
  const mounter: Mounter = {
    types: () => ['nfs'],
    async mount({ task, mountPoint: path }) {
      if (await isBrokenMount(path, signal)) await unmountAt(path);
      if (!(await isMountPoint(path)))
        mounted.set(
          task.name,
          mountFuse(path, (end) => cleanUps.push(end)),
        );
      return { path };
    },
  };
  const newDirectory = (name: string): string => {
    const path = join(agent.rootDirectory, name);
    mkdirSync(path);
    cleanUps.push(() => unmountAt(path));
    return path;
  };

  beforeAll(async () => {
    const { rootDirectory, client } = agent;
    await agent.up({
      mounts: await VolumeMounts.open({ rootDirectory, client, clock: systemClock, mounters: [mounter] }),
    });
  });
  afterAll(async () => {
    for (const cleanUp of cleanUps) await cleanUp();
    await agent.remove();
  });

  it('that breaks makes its task unready, and is replaced when the container restarts', async () => {
    const container = {
      command: ['sleep', '1000'],
      volumeMounts: [{ name: 'data', mountPath: '/data', readOnly: false }],
    };
    const volumes = [{ name: 'data', nfs: { server: 'unused.invalid', path: '/', readOnly: false } }];
    await agent.create('service', container, { volumes, terminationGracePeriodSeconds: 3 });
    await agent.create('once', container, { volumes, restartPolicy: 'Never' });
    await Promise.all([agent.running('service'), agent.running('once')]);
    for (const mount of mounted.values()) await mount.break();

    // The error differs if the server dies during a probe.
    const message = expect.stringMatching(
      /^volume data of container main has a broken mount: (Transport endpoint is not connected|.* connection abort)$/,
    );
    const ready = ({ status }: Task) => conditionOf(status.conditions, 'Ready');
    const unready = await agent.until('service', 'is not ready', (task) => ready(task)?.status === 'False');
    expect(agent.events).toContainEqual({ type: 'Warning', reason: 'VolumeMountBroken', message });
    const [before] = unready.status.containerStatuses ?? [];
    // A slow test can miss the grace period, during which the container is still running.
    if (before?.state.running && before.restartCount === 0)
      expect(containerHealth(unready, before, new NextDeadline(Date.now()))).toMatchObject({
        state: 'Unavailable',
        message,
      });

    const repaired = await agent.until('service', 'is ready again', (task) => ready(task)?.status === 'True');
    expect(repaired.status.containerStatuses).toMatchObject([
      { restartCount: 1, lastState: { terminated: { message } } },
    ]);
    expect(await tryCommand('ls', [agent.inside(repaired, '/data')])).toMatchObject({ exitCode: 0 });
    const { status } = await agent.over('once');
    expect([status.phase, conditionOf(status.conditions, 'DisruptionTarget')?.message]).toEqual([
      'Failed',
      message,
    ]);
    await Promise.all([agent.delete('service'), agent.delete('once')]);
  });

  it('that hangs is reported after a minute, has one probe at a time, and can recover', async () => {
    const [path, clock] = [newDirectory('hanging'), new VirtualClock()];
    const { server } = mountFuse(path);
    const probes = new MountProbes(clock);
    expect(await probes.problemAt(path)).toBeUndefined();
    server.kill('SIGSTOP');
    const problems: unknown[] = [];
    await clock.advance(5000);
    void probes.problemAt(path).then((problem) => problems.push(problem));
    await eventually('the probe gives up', async () => {
      await clock.advance(60_000);
      return problems.length > 0;
    });
    const unresponsive = { isBroken: false, message: 'no response within 60 s' };
    // A second probe would wait for the clock, which no longer advances.
    expect([...problems, await probes.problemAt(path)]).toEqual([unresponsive, unresponsive]);
    server.kill('SIGCONT');
    await eventually('the mount works again', async () => (await probes.problemAt(path)) === undefined);
  });

  it('of an NFS volume is removed before the next attempt if it is broken', async () => {
    const mountPoint = newDirectory('stale');
    const mount = mountFuse(mountPoint);
    // The volume names no server, so the mounter never runs mount.nfs.
    const use = { mountPoint, volume: { spec: { nfs: {} } } as PersistentVolume } as VolumeUse;
    expect(await nfsMounter.mount(use, signal)).toMatchObject({ path: mountPoint });
    await mount.break();
    await expect(nfsMounter.mount(use, signal)).rejects.toThrow('nfs.server');
    expect(await isMountPoint(mountPoint)).toBe(false);
  });
});
