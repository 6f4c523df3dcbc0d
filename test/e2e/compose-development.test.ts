// @module-tag ci
/** Local development with a Compose file: live bind mounts, ports on localhost, and `gantry up --watch`. */

import { createSocket } from 'node:dgram';
import { chmodSync, existsSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { pathInImage, sharedLibrariesOf } from '../../nodeagent/shared-libraries.ts';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { freePorts } from '../kit/free-port.ts';
import { needs, program, root } from '../kit/prerequisites.ts';
import { directoryWith, type Files, writeFiles } from '../operations/compose/projects.ts';
import { builtCommand } from './built-command.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('develop');
const release = { tags: ['release'] };
const httpd = {
  image: 'busybox',
  pull_policy: 'never',
  command: 'httpd -f -p 80 -h /www',
  stop_grace_period: '0s',
};

function project(services: object, files: Files = {}): string {
  return directoryWith({
    'compose.yaml': JSON.stringify({ services }),
    'registries.conf': '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
    ...files,
  });
}

async function page(port: number, path: string): Promise<string> {
  const options = { headers: { connection: 'close' }, signal: AbortSignal.timeout(2000) };
  const response = await fetch(`http://localhost:${port}/${path}`, options);
  return response.ok ? response.text() : `${response.status}`;
}

const serves = (port: number, path: string, text: string) =>
  eventuallyPasses(async () => expect(await page(port, path)).toBe(text));

const shell = async (namespace: string, task: string, script: string): Promise<string> =>
  (await cluster.succeed('exec', '-n', namespace, task, '--', 'sh', '-c', script)).stdout;

async function runningTasks(namespace: string): Promise<string[]> {
  const { items } = await cluster.json<{ items: Task[] }>('get', 'tasks', '-n', namespace);
  const running = items.filter(
    ({ status, metadata }) => status.phase === 'Running' && !metadata.deletionTimestamp,
  );
  return running.map(({ metadata }) => metadata.name);
}

/** Starts `gantry up --watch`, which ends with the test. */
async function watching(directory: string, namespace: string, flags = ['--name', cluster.name]) {
  const [command, ...args] = builtCommand('up', '--watch', '-n', namespace, ...flags);
  const env = { ...cluster.environment, CONTAINERS_REGISTRIES_CONF: join(directory, 'registries.conf') };
  const child = execa(command, args, { cwd: directory, env, all: true, reject: false });
  let output = '';
  child.all.on('data', (chunk) => {
    output += chunk;
  });
  const stop = async () => {
    child.kill('SIGINT');
    return child;
  };
  onTestFinished(async ({ task }) => {
    await stop();
    if (task.result?.state === 'fail') console.error(output);
  });
  const prints = (text: string) => eventuallyPasses(() => expect(output).toContain(text));
  await prints('Watching for changes');
  return { prints, stop, output: () => output };
}

/** A context with another name is not taken for a local cluster. */
function asRemote(directory: string): string[] {
  const file = join(directory, '..', 'kubeconfig');
  const text = readFileSync(cluster.environment['KUBECONFIG']!, 'utf8');
  writeFileSync(file, text.replace(/gantry-develop[\w-]*/g, 'remote'));
  return ['--kubeconfig', file, '--context', 'remote'];
}

describe('a Compose project in development', needs(root, program('buildah')), () => {
  beforeAll(() => cluster.up('--nodes', '1', '--wait', '110s'));
  afterAll(() => cluster.remove());

  it('has live bind mounts, a port on localhost, and follows edits in an image without tar', async () => {
    const [port = 0] = await freePorts(1);
    const watch = [
      { path: 'www', action: 'sync', target: '/www', ignore: ['*.log'], initial_sync: true },
      { path: 'start.sh', action: 'sync+restart', target: '/start.sh' },
    ];
    const start = (text: string) => `echo ${text} | tee /data/started; exec httpd -f -p 80 -h /www`;
    const web = {
      ...httpd,
      command: 'sh -c "rm -f /bin/tar; . /start.sh"',
      ports: [`${port}:80`],
      develop: { watch },
    };
    const directory = project(
      {
        web: {
          ...web,
          image: undefined,
          pull_policy: undefined,
          build: '.',
          volumes: ['./data:/data', './data/in:/www/in:ro'],
        },
      },
      {
        Dockerfile: 'FROM busybox\nCOPY start.sh /\n',
        'start.sh': start('first'),
        'www/a': '1',
        'www/b': '1',
        'www/x.log': '',
      },
    );
    const { prints, stop } = await watching(directory, 'main');
    await prints(`web  http://localhost:${port}`);
    await prints('] first');
    await serves(port, 'a', '1');
    expect(await page(port, 'x.log')).toBe('404');
    expect(statSync(join(directory, 'data/started'))).toMatchObject({ uid: 0, gid: 0 });
    writeFiles(directory, { 'data/in/live': 'now' });
    expect(await page(port, 'in/live')).toBe('now');

    const inode = await shell('main', 'job/web', 'stat -c %i /www/a');
    writeFiles(directory, { 'www/a~': '2' });
    renameSync(join(directory, 'www/a~'), join(directory, 'www/a'));
    rmSync(join(directory, 'www/b'));
    await serves(port, 'a', '2');
    await serves(port, 'b', '404');
    // A program that watches the file would lose track of a new one.
    expect(await shell('main', 'job/web', 'stat -c %i /www/a')).toBe(inode);

    writeFiles(directory, { 'start.sh': start('second') });
    await prints('] second');
    expect(readFileSync(join(directory, 'data/started'), 'utf8')).toBe('second\n');
    await serves(port, 'a', '2');

    expect((await stop()).all).not.toContain('interrupted');
    expect(await page(port, 'a')).toBe('2');
    const refusal = await cluster.gantry(['apply', '-f', directory, '-n', 'other']);
    expect(refusal.stderr).toContain(
      `port ${port}/tcp of localhost is in use by the Service web-published in namespace main`,
    );
    await cluster.succeed('delete', '-f', directory, '-n', 'main');
    await eventuallyPasses(() => expect(page(port, 'a')).rejects.toThrow('fetch failed'));
  });

  it('survives a failed build, a replaced task and a crash, with two replicas', release, async () => {
    const [port = 0] = await freePorts(1);
    const exec = { command: 'sh -c "cp hooks/in $$OUT"', working_dir: '/www', environment: { OUT: 'out' } };
    const watch = [
      { path: 'Dockerfile', action: 'rebuild' },
      { path: 'www', action: 'sync', target: '/www' },
      { path: 'hooks', action: 'sync+exec', target: '/www/hooks', exec },
      { path: 'start.sh', action: 'sync+restart', target: '/start.sh' },
    ];
    const dockerfile = (version: number) =>
      `FROM busybox\nCOPY start.sh /\nRUN mkdir /www && printf ${version} > /www/image\n`;
    const web = { build: '.', command: 'sh /start.sh', restart: 'always', stop_grace_period: '0s', scale: 2 };
    const directory = project(
      { web: { ...web, ports: [`${port}:80`], develop: { watch } } },
      { Dockerfile: dockerfile(1), 'start.sh': `exec ${httpd.command}`, 'www/a': '', 'hooks/in': '' },
    );
    const { prints } = await watching(directory, 'faults');
    const everyTaskHas = (text: string) =>
      eventuallyPasses(async () => {
        const tasks = await runningTasks('faults');
        const read = (task: string) => shell('faults', task, 'cd /www; cat image a out');
        expect(await Promise.all(tasks.map(read))).toEqual([text, text]);
      });
    writeFiles(directory, { 'www/a': 'a', 'hooks/in': 'h' });
    await everyTaskHas('1ah');
    await cluster.succeed('delete', 'task', (await runningTasks('faults'))[0]!, '-n', 'faults');
    await everyTaskHas('1ah');

    writeFiles(directory, { Dockerfile: 'FROM busybox\nRUN false\n' });
    await prints('the previous version stays');
    writeFiles(directory, { 'www/a': 'b' });
    await everyTaskHas('1bh');
    writeFiles(directory, { Dockerfile: dockerfile(2) });
    await everyTaskHas('2bh');

    writeFiles(directory, { 'start.sh': 'exit 3' });
    await prints('restarting failed container');
    writeFiles(directory, { 'start.sh': `printf 3 > /www/image; exec ${httpd.command}` });
    await everyTaskHas('3bh');
    await serves(port, 'a', 'b');
  });

  it('starts a service again that has exited, when its file is corrected', release, async () => {
    const watch = [{ path: 'start.sh', action: 'sync+restart', target: '/start.sh' }];
    const directory = project(
      { app: { build: '.', command: 'sh /start.sh', stop_grace_period: '0s', develop: { watch } } },
      { Dockerfile: 'FROM busybox\nCOPY start.sh /\n', 'start.sh': 'echo first; sleep 9999' },
    );
    const { prints } = await watching(directory, 'exited');
    await prints('] first');
    writeFiles(directory, { 'start.sh': 'exit 3' });
    await prints('exited with code 3');
    writeFiles(directory, { 'start.sh': 'echo corrected; sleep 9999' });
    await prints('] corrected');
  });

  it(
    'gets writable copies, shared claims and synced files on a cluster that is not local',
    release,
    async () => {
      const watch = [{ path: 'www', action: 'sync', target: '/tmp/www', initial_sync: true }];
      const sleeper = { ...httpd, command: 'sleep 9999' };
      const volumes = ['./data:/data', './conf:/etc/app', './a.json:/a.json', './key:/key:ro'];
      const directory = project(
        {
          app: { ...sleeper, user: '1000', volumes, develop: { watch } },
          web: { ...sleeper, volumes: ['./data/uploads:/uploads'] },
        },
        { 'conf/app.conf': 'a', 'a.json': '{}', key: 'k', 'www/a': 'synced' },
      );
      chmodSync(join(directory, 'key'), 0o600);
      const { prints, stop } = await watching(directory, 'copies', asRemote(directory));
      await prints('synced /tmp/www/a');
      await eventually('both services run', async () => (await runningTasks('copies')).length === 2);
      const script =
        'touch /etc/app/new /data/uploads/photo && echo 1 > /a.json && ! touch /key && cat /a.json /key /tmp/www/a && stat -c " %a" /key';
      expect(await shell('copies', 'job/app', script)).toBe('1\nksynced 600');
      expect(await shell('copies', 'job/web', 'ls /uploads')).toBe('photo');
      await stop();

      // The same cluster, now seen as local, has a claim as earlier versions made it.
      const { stderr } = await cluster.succeed('apply', '-f', directory, '-n', 'copies', '--wait');
      expect(stderr).toContain('is in the volume pvc/data, which stays in use');
      expect(await shell('copies', 'job/app', 'ls /data/uploads')).toBe('photo');
      expect(existsSync(join(directory, 'data'))).toBe(false);
      await cluster.succeed('delete', '-f', directory, '-n', 'copies');
      await cluster.succeed('cp', 'pvc/data:/', join(directory, 'data'), '-n', 'copies');
      expect((await cluster.gantry(['apply', '-f', directory, '-n', 'copies'])).stderr).toContain(
        'would replace the volume pvc/data',
      );
      await cluster.succeed('delete', 'pvc', 'data', '-n', 'copies');
      await cluster.succeed('apply', '-f', directory, '-n', 'copies', '--wait');
      expect(await shell('copies', 'job/web', 'ls /uploads')).toBe('photo');
      // Otherwise the cluster's restart in the next test creates the removed host paths again.
      await cluster.succeed('delete', '-f', directory, '-n', 'copies');
    },
  );

  it(
    'keeps its host paths and ports when the forwarding process is killed and the cluster restarts',
    release,
    async () => {
      const [port = 0, udp = 0] = await freePorts(2);
      const media = directoryWith({ film: 'film' });
      const volumes = [
        `${media}:/www:ro`,
        '/var/log:/logs:ro',
        '/etc/localtime:/etc/localtime:ro',
        './out:/out',
      ];
      const libraries = (await sharedLibrariesOf(process.execPath)).map(
        (each) => `${each.path}:${pathInImage(each)}:ro`,
      );
      const script =
        "const s = dgram.createSocket('udp4').bind(53); s.on('message', (m, r) => s.send(m, r.port, r.address))";
      const echo = {
        ...httpd,
        command: ['/node', '-e', script],
        volumes: [`${process.execPath}:/node:ro`, ...libraries],
      };
      const directory = project(
        {
          web: { ...httpd, init: true, user: '1000:1001', volumes, ports: [`127.0.0.1:${port}:80`] },
          echo: { ...echo, ports: [`${udp}:53/udp`] },
        },
        { 'out/.keep': '' },
      );
      chmodSync(join(directory, 'out'), 0o777);
      await cluster.succeed('apply', '-f', directory, '-n', 'home', '--wait');
      const inode = await shell(
        'home',
        'job/web',
        'touch /out/file && ! touch /www/film && stat -c %i /logs',
      );
      expect(Number(inode)).toBe(statSync('/var/log').ino);
      expect(statSync(join(directory, 'out/file'))).toMatchObject({ uid: 1000, gid: 1001 });
      const client = createSocket('udp4');
      onTestFinished(() => void client.close());
      const isPublished = async (): Promise<void> => {
        await serves(port, 'film', 'film');
        let reply = '';
        client.once('message', (message) => {
          reply = `${message}`;
        });
        await eventually('a datagram comes back', () => {
          client.send('ping', udp, '127.0.0.1');
          return reply === 'ping';
        });
      };
      await isPublished();
      process.kill(cluster.parts.parts['host-ports']!.pid, 'SIGKILL');
      await isPublished();
      await cluster.succeed('down', '--keep-data', '--name', cluster.name);
      await expect(page(port, 'film')).rejects.toThrow('fetch failed');
      await cluster.up('--wait', '110s');
      await isPublished();
    },
  );
});
