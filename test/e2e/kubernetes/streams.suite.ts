/**
 * Tests exec, attach, cp and port-forward with real kubectl versions. Up to 1.29, all use SPDY. From 1.30
 * they use WebSockets, except port-forward, which uses SPDY in 1.30 and SPDY over a WebSocket from 1.31. The
 * streams of @kubernetes/client-node are tested on the same cluster.
 */

import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import {
  CoreV1Api,
  Exec,
  KubeConfig,
  Log,
  makeInformer,
  PortForward,
  type V1Pod,
  type V1Status,
  Watch,
} from '@kubernetes/client-node';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { eventually, patience } from '../../kit/eventually.ts';
import { supportedKubectl, supportedKubectlBinaries } from '../../kit/kubectl.ts';
import { needs } from '../../kit/prerequisites.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import type { LocalCluster } from '../local-cluster.ts';
import { TerminalSession } from '../terminal-session.ts';

const scratch = scratchPath('gantry-kubectl-streams-');
const source = join(scratch, 'blob');
const blob = randomBytes(3 * 1024 * 1024);
const one = /\.1\.(27|29|30|33)$|kubectl$/;
const supported = supportedKubectlBinaries().filter((binary, _at, all) => all.length < 4 || one.test(binary));
// If no kubectl is installed, the tests must still be listed as skipped.
const binaries = supported.length > 0 ? supported : ['kubectl'];

const container = (script: string, more: object): object => ({
  containers: [{ name: 'main', image: 'busybox', command: ['sh', '-c', script], ...more }],
});
const jobs = {
  web: container('echo hello > /tmp/index.html; cd /tmp; exec httpd -f -p 8080', {
    ports: [{ containerPort: 8080 }],
  }),
  reader: container('while read x; do echo "got $x"; done; sleep 9999', { stdin: true }),
};

export function streamsSuite(cluster: LocalCluster, namespace: string): void {
  beforeAll(async () => {
    mkdirSync(scratch, { mode: 0o700 });
    writeFileSync(source, blob);
    for (const [name, spec] of Object.entries(jobs)) {
      const job = { apiVersion: 'gantry.dev/v1', kind: 'Job', metadata: { name } };
      const template = { spec: { type: 'Service', replicas: 1, template: { spec } } };
      await cluster.gantry(['apply', '-f', '-'], { input: JSON.stringify({ ...job, ...template }) });
    }
    for (const name of Object.keys(jobs))
      await cluster.succeed(
        'wait',
        `job/${name}`,
        '--for=jsonpath={.status.readyReplicas}=1',
        '--timeout=180s',
      );
  });
  afterAll(() => rmSync(scratch, { recursive: true, force: true }));

  describe.each(binaries.map((binary) => [basename(binary), binary]))(
    '%s',
    needs(supportedKubectl()),
    (name, binary) => {
      const run = (...args: string[]) =>
        execa(binary, args, {
          env: cluster.environment,
          reject: false,
          timeout: 240_000,
          stripFinalNewline: false,
        });

      it('exec passes input, both outputs and the exit code', async () => {
        const script = 'cat; echo err >&2; exit 3';
        const { exitCode, stdout, stderr } = await execa(
          binary,
          ['exec', '-i', 'web-0-0', '--', 'sh', '-c', script],
          { env: cluster.environment, reject: false, input: 'piped' },
        );
        expect({ exitCode, stdout }).toEqual({ exitCode: 3, stdout: 'piped' });
        expect(stderr).toContain('err\n');
        const missing = await run('exec', 'gone-0-0', '--', 'ls');
        expect(missing.stderr).toMatch(/"gone-0-0" not found/);
      });

      it('exec -it has a terminal of the right size', async () => {
        const person = new TerminalSession(`${binary} exec -it web-0-0 -- sh`, cluster.environment);
        await person.sees('/ # ');
        await person.sees('41 133', 'stty size\r');
        person.type('exit 9\r');
        await person.sawEnd(9);
      });

      it('cp copies a file in and out unchanged', async () => {
        const [there, back] = [`/tmp/${name}`, join(scratch, name)];
        expect(await run('cp', source, `web-0-0:${there}`)).toMatchObject({ exitCode: 0 });
        expect(await run('cp', `web-0-0:${there}`, back)).toMatchObject({ exitCode: 0 });
        expect(readFileSync(back).equals(blob)).toBe(true);
      });

      it('attach sends input and receives output', async () => {
        const client = execa(binary, ['attach', '-i', 'reader-0-0'], {
          env: cluster.environment,
          reject: false,
        });
        let seen = '';
        client.stdout.on('data', (chunk) => {
          seen += chunk;
        });
        client.stdin.write(`from ${name}\n`);
        await eventually('it came back', () => seen === `got from ${name}\n`);
        client.kill('SIGKILL');
        await client;
      });

      it('port-forward handles concurrent connections and large responses', async () => {
        const forward = execa(binary, ['port-forward', 'pod/web-0-0', ':8080'], {
          env: cluster.environment,
          reject: false,
        });
        let told = '';
        forward.stdout.on('data', (chunk) => {
          told += chunk;
        });
        await eventually('it listens', () => /127\.0\.0\.1:\d+ ->/.test(told));
        const url = `http://${/127\.0\.0\.1:\d+/.exec(told)?.[0]}`;
        const answers = await Promise.all(
          [1, 2, 3].map(async () => (await fetch(`${url}/index.html`)).text()),
        );
        expect(answers).toEqual(['hello\n', 'hello\n', 'hello\n']);
        const bytes = Buffer.from(await (await fetch(`${url}/${name}`)).arrayBuffer());
        expect(bytes.equals(blob)).toBe(true);
        forward.kill('SIGKILL');
        await forward;
      });
    },
  );

  describe('@kubernetes/client-node', () => {
    const podsPath = `/api/v1/namespaces/${namespace}/pods`;
    const config = new KubeConfig();
    beforeAll(() => config.loadFromFile(cluster.environment['KUBECONFIG'] ?? ''));

    function collector(): { stream: PassThrough; text: () => string } {
      const chunks: Buffer[] = [];
      const stream = new PassThrough().on('data', (chunk: Buffer) => chunks.push(chunk));
      return { stream, text: () => Buffer.concat(chunks).toString() };
    }

    function exec(script: string, input: string | undefined, [out, err]: PassThrough[]): Promise<V1Status> {
      const stdin = input === undefined ? null : Readable.from([input]);
      return new Promise((resolve, reject) => {
        new Exec(config)
          .exec(
            namespace,
            'web-0-0',
            'main',
            ['sh', '-c', script],
            out ?? null,
            err ?? null,
            stdin,
            false,
            resolve,
          )
          .catch(reject);
      });
    }

    it('an informer, a watch and a log follow a pod from creation to deletion', async () => {
      const core = config.makeApiClient(CoreV1Api);
      const name = 'observed';
      const informer = makeInformer(config, podsPath, () => core.listNamespacedPod({ namespace }));
      await informer.start();
      onTestFinished(() => informer.stop());
      const events: string[] = [];
      const watch = await new Watch(config).watch(
        podsPath,
        { fieldSelector: `metadata.name=${name}` },
        (type, pod: V1Pod) => events.push(`${type} ${pod.status?.phase}`),
        () => {},
      );
      onTestFinished(() => watch.abort());
      expect(informer.get('web-0-0', namespace)?.status?.phase).toBe('Running');

      const script = 'echo first; until [ -e /tmp/continue ]; do sleep 0.1; done; echo second';
      const containers = [{ name: 'main', image: 'busybox', command: ['sh', '-c', script] }];
      const body = { metadata: { name }, spec: { containers, restartPolicy: 'Never' } };
      await core.createNamespacedPod({ namespace, body });
      const phase = () => informer.get(name, namespace)?.status?.phase;
      await expect.poll(phase, patience).toBe('Running');

      const log = collector();
      await new Log(config).log(namespace, name, 'main', log.stream, { follow: true });
      await expect.poll(log.text, patience).toBe('first\n');
      await cluster.gantry(['exec', name, '--', 'touch', '/tmp/continue']);
      await eventually('the log ends', () => log.stream.readableEnded);
      expect(log.text()).toBe('first\nsecond\n');
      await expect.poll(phase, patience).toBe('Succeeded');
      expect(await core.readNamespacedPodLog({ namespace, name, tailLines: 1 })).toBe('second\n');

      await core.deleteNamespacedPod({ namespace, name });
      await expect.poll(phase, patience).toBeUndefined();
      await expect.poll(() => events.at(-1), patience).toBe('DELETED Succeeded');
      expect(events).toEqual(expect.arrayContaining(['ADDED Pending', 'MODIFIED Running']));
    });

    it('exec passes input, both outputs and the exit code', async () => {
      const [out, err] = [collector(), collector()];
      const status = await exec('cat; echo err >&2; exit 3', 'piped', [out.stream, err.stream]);
      expect(status).toMatchObject({
        status: 'Failure',
        details: { causes: [{ reason: 'ExitCode', message: '3' }] },
      });
      await expect.poll(() => [out.text(), err.text()], patience).toEqual(['piped', 'err\n']);
      expect(await exec('true', undefined, [collector().stream])).toMatchObject({ status: 'Success' });
    });

    it('port-forward carries a request and its response', async () => {
      const [out, err, input] = [collector(), collector(), new PassThrough()];
      await new PortForward(config).portForward(namespace, 'web-0-0', [8080], out.stream, err.stream, input);
      input.write('GET /index.html HTTP/1.0\r\n\r\n');
      await expect.poll(out.text, patience).toMatch(/^HTTP\/1\.\d 200 .*\r\n\r\nhello\n$/s);
      expect(err.text()).toBe('');
      input.end();
    });
  });
}
