// @module-tag ci
/** Tests the sharing, confinement and cleanup of volumes, with real containers. */
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Secret, type Task } from '../../../api/kinds/resources.ts';
import type { Container } from '../../../api/kinds/tasks/task-spec.ts';
import type { VolumeMount } from '../../../api/kinds/tasks/task-volume-mounts.ts';
import { bindHandle, openBelow } from '../../../nodeagent/volumes/safe-path.ts';
import { removeTaskDirectory } from '../../../nodeagent/volumes/task-directory.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';
import { tracesOf } from './machine-traces.ts';

const mount = (name: string, mountPath: string, changes: Partial<VolumeMount> = {}): VolumeMount => ({
  name,
  mountPath,
  readOnly: false,
  ...changes,
});
const container = (name: string, script: string, volumeMounts: VolumeMount[]): Container => ({
  name,
  image: 'busybox',
  command: ['sh', '-c', script],
  resources: {},
  volumeMounts,
});

describe('volumes', () => {
  const agent = new LocalAgent();
  const host = mkdtempSync(join(tmpdir(), 'gantry-host-'));
  beforeAll(async () => {
    mkdirSync(join(host, 'shared/sub'), { recursive: true });
    writeFileSync(join(host, 'shared/file'), 'from the node');
    writeFileSync(join(host, 'secret'), 'not for tasks');
    symlinkSync(join(host, 'secret'), join(host, 'shared/link'));
    await agent.up({ allowedHostPaths: [{ path: join(host, 'shared'), writable: false }] });
  });
  afterAll(async () => {
    await agent.remove();
    rmSync(host, { recursive: true, force: true });
  });

  /** Runs the script to completion and returns the container's output. */
  async function outputOf(
    name: string,
    script: string,
    mounts: VolumeMount[],
    volumes: object[],
  ): Promise<string> {
    const { name: _name, ...main } = container('main', script, mounts);
    await agent.create(name, main, { restartPolicy: 'Never', volumes: volumes as never });
    const task = await agent.over(name);
    const text = readFileSync(agent.logOf(task, 'main'), 'utf8').replaceAll(/^\S+ std\w+ [FP] /gm, '');
    await agent.delete(name);
    expect(tracesOf(`${agent.marker}`).filter((line) => line.includes('/volumes/'))).toEqual([]);
    return text;
  }

  it('on disk are shared by the containers of a task and outlive their restarts', async () => {
    const script =
      'echo run >> /data/runs; [ $(wc -l < /data/runs) = 2 ] && cat /data/greeting && sleep 1000; exit 1';
    const { name: _name, ...main } = container('main', script, [mount('data', '/data')]);
    const write = container('write', 'echo hello > /out/greeting', [mount('data', '/out')]);
    await agent.create('disk', main, { initContainers: [write], volumes: [{ name: 'data', emptyDir: {} }] });
    const task = await agent.until('disk', 'runs again', ({ status }) => {
      const [now] = status.containerStatuses ?? [];
      return now?.restartCount === 1 && now.ready;
    });
    await eventually('it reads', () => readFileSync(agent.logOf(task, 'main', 1), 'utf8').includes('hello'));
    await agent.delete('disk');
    expect(tracesOf(`${agent.marker}`).filter((line) => line.includes('/volumes/'))).toEqual([]);
  });

  it('in memory are limited to their sizeLimit', async () => {
    const script =
      'dd if=/dev/zero of=/m/f bs=64k count=64 2>&1 | tail -1; wc -c < /m/f; mount | grep " /m "';
    const volumes = [{ name: 'm', emptyDir: { medium: 'Memory', sizeLimit: '1Mi' } }];
    const output = await outputOf('memory', script, [mount('m', '/m')], volumes);
    expect(output).toMatch(/^1048576$/m);
    expect(output).toMatch(/tmpfs on \/m type tmpfs \(rw,nosuid,nodev/);
  });

  it("belong to the task's fsGroup, which can read their contents", async () => {
    const { name: _name, ...main } = container(
      'main',
      'echo "$(cat /c/key)"; touch /d/new; stat -c "%a %g" /d /d/new; stat -Lc "%a %g" /c/key; sleep 1000',
      [mount('c', '/c'), mount('d', '/d')],
    );
    const downwardAPI = {
      defaultMode: 0o400,
      items: [{ path: 'key', fieldRef: { fieldPath: 'metadata.name' } }],
    };
    await agent.create('grouped', main, {
      securityContext: { runAsUser: 1000, fsGroup: 2000 },
      volumes: [
        { name: 'c', downwardAPI },
        { name: 'd', emptyDir: {} },
      ],
    } as never);
    const task = await agent.until('grouped', 'runs', ({ status }) => status.phase === 'Running');
    const log = (): string =>
      readFileSync(agent.logOf(task, 'main'), 'utf8').replaceAll(/^\S+ std\w+ [FP] /gm, '');
    await eventually('it has read', () => log().split('\n').length > 4);
    expect(log()).toBe('grouped\n2777 2000\n644 2000\n440 2000\n');
    await agent.delete('grouped');
  });

  it('that are read-only reject writes', async () => {
    const volumes = [{ name: 'd', emptyDir: {} }];
    const output = await outputOf(
      'ro',
      'touch /d/f; echo $?',
      [mount('d', '/d', { readOnly: true })],
      volumes,
    );
    expect(output).toContain('Read-only file system');
  });

  it('expose a subdirectory through subPath', async () => {
    const mounts = [mount('d', '/all'), mount('d', '/part', { subPath: 'a/b' })];
    const output = await outputOf('part', 'echo x > /part/f; cat /all/a/b/f', mounts, [
      { name: 'd', emptyDir: {} },
    ]);
    expect(output).toBe('x\n');
  });

  it('do not follow a symlink out of a subPath', async () => {
    const link = container('link', 'ln -s /etc /d/escape', [mount('d', '/d')]);
    const { name: _name, ...main } = container('main', 'true', [mount('d', '/e', { subPath: 'escape' })]);
    await agent.create('escape', main, { initContainers: [link], volumes: [{ name: 'd', emptyDir: {} }] });
    const task = await agent.until(
      'escape',
      'refused',
      ({ status }) => status.containerStatuses?.[0]?.state.waiting?.reason === 'FailedMount',
    );
    expect(task.status.containerStatuses?.[0]?.state.waiting?.message).toMatch(
      /symbolic links are not followed/,
    );
    await agent.delete('escape');
  });

  it('are bind-mounted by file descriptor, even if their path has been replaced', async () => {
    const directory = join(agent.rootDirectory, 'opened');
    mkdirSync(join(directory, 'part'), { recursive: true });
    const handle = await openBelow(directory, 'part');
    try {
      // The kernel appends " (deleted)" to the path of a deleted directory, so plant a symlink under that
      // name.
      rmdirSync(join(directory, 'part'));
      symlinkSync(host, join(directory, 'part (deleted)'));
      await bindHandle(handle, join(directory, 'place')).catch(() => {});
      expect(readdirSync(join(directory, 'place'))).toEqual([]);
    } finally {
      await handle.close();
      await removeTaskDirectory(directory);
    }
  });

  it('are mounted again when a start is retried after a partial mount', async () => {
    const mounts = [mount('d', '/part', { subPath: 'part' }), mount('s', '/secret')];
    const { name: _name, ...main } = container('main', 'sleep 1000', mounts);
    const secret = { secretName: 'late', defaultMode: 0o400 };
    const volumes = [
      { name: 'd', emptyDir: {} },
      { name: 's', secret },
    ];
    await agent.create('late', main, { volumes });
    const waiting = ({ status }: Task) => status.containerStatuses?.[0]?.state.waiting?.message;
    await agent.until('late', 'waits', (task) => waiting(task) === 'secret "late" not found');
    await agent.client.create(Secret, { metadata: { namespace: 'default', name: 'late' }, type: 'Opaque' });
    await agent.running('late');
    await agent.delete('late');
  });

  it('of type hostPath are mounted where the agent allows it', async () => {
    const volumes = [{ name: 'h', hostPath: { path: join(host, 'shared'), type: 'Directory' } }];
    const script = 'cat /h/file; touch /h/new || echo refused';
    const output = await outputOf('host', script, [mount('h', '/h', { readOnly: true })], volumes);
    expect(output).toMatch(/from the node[\s\S]*refused/);
  });

  it.each([
    ['elsewhere', '', true, /not allowed/],
    ['to be written', 'shared', false, /may only be mounted read-only/],
    ['behind a link', 'shared/link', true, /not allowed/],
  ])('of type hostPath %s are rejected', async (_what, path, readOnly, message) => {
    const { name: _name, ...main } = container('main', 'true', [mount('h', '/h', { readOnly })]);
    await agent.create('refused', main, { volumes: [{ name: 'h', hostPath: { path: join(host, path) } }] });
    const task = await agent.until(
      'refused',
      'refused',
      ({ status }) => status.containerStatuses?.[0]?.state.waiting?.reason === 'FailedMount',
    );
    expect(task.status.containerStatuses?.[0]?.state.waiting?.message).toMatch(message);
    await agent.delete('refused');
  });

  it('survive an agent restart', async () => {
    const script = 'echo run >> /m/runs; [ $(wc -l < /m/runs) = 2 ] && sleep 1000; sleep 2; exit 1';
    const { name: _name, ...main } = container('main', script, [mount('m', '/m', { subPath: 's' })]);
    await agent.create('again', main, { volumes: [{ name: 'm', emptyDir: { medium: 'Memory' } }] });
    await agent.running('again');
    await agent.stop();
    await agent.up();
    await agent.until('again', 'runs again', ({ status }) => {
      const [now] = status.containerStatuses ?? [];
      return now?.restartCount === 1 && now.ready;
    });
    await agent.delete('again');
    expect(tracesOf(`${agent.marker}`).filter((line) => line.includes('/volumes/'))).toEqual([]);
  });
});
