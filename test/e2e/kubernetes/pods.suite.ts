/**
 * Tests the Pod API with the oldest and newest unmodified kubectl, on a running cluster with real containers.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../kit/eventually.ts';
import { kubectls } from '../../kit/kubectl.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import type { LocalCluster } from '../local-cluster.ts';

const scratch = scratchPath('gantry-pods-');
const binaries = [...new Set([kubectls()[0]!, kubectls().at(-1)!])];
const counting = 'echo started; i=0; while true; do echo line $i; i=$((i+1)); sleep 0.2; done';

class Kubectl {
  readonly #cluster: LocalCluster;
  readonly #binary: string;
  readonly namespace: string;

  constructor(cluster: LocalCluster, binary: string) {
    this.#cluster = cluster;
    this.#binary = binary;
    this.namespace = basename(binary).replaceAll('.', '-');
  }

  start(args: readonly string[], options: { input?: string } = {}) {
    const own = ['--namespace', this.namespace, '--cache-dir', join(scratch, this.namespace)];
    return execa(this.#binary, [...own, ...args], {
      env: this.#cluster.environment,
      reject: false,
      timeout: 240_000,
      cwd: resolve(import.meta.dirname, '../../..'),
      ...options,
    });
  }

  /** Runs kubectl and returns its standard output. Throws on a non-zero exit code. */
  async run(...args: string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await this.start(args);
    if (exitCode !== 0) throw new Error(`kubectl ${args.join(' ')} ended with ${exitCode}: ${stderr}`);
    return stdout;
  }
}

/** Reads output until a line matches, and leaves the process running. */
async function lineOf(process: ReturnType<Kubectl['start']>, wanted: RegExp): Promise<RegExpExecArray> {
  const lines = process[Symbol.asyncIterator]();
  for (;;) {
    const { value, done } = await lines.next();
    const found = wanted.exec(String(value));
    if (found) return found;
    if (done) throw new Error(`no line like ${wanted}`);
  }
}

export function podsSuite(cluster: LocalCluster): void {
  beforeAll(() => mkdirSync(scratch, { mode: 0o700 }));
  afterAll(() => rmSync(scratch, { recursive: true, force: true }));

  for (const binary of binaries)
    describe(binary, { tags: binary === binaries.at(-1) ? [] : ['release'] }, () =>
      podTests(cluster, binary),
    );
  describe('an unmodified Kubernetes manifest', () => manifestTests(cluster));
}

function podTests(cluster: LocalCluster, binary: string): void {
  const kubectl = new Kubectl(cluster, binary);
  beforeAll(async () => {
    await kubectl.run('create', 'namespace', kubectl.namespace);
    await kubectl.run('run', 'web', '--image=busybox', '--labels=app=web', '--', 'sh', '-c', counting);
    await kubectl.run('wait', '--for=condition=Ready', 'pod/web', '--timeout=180s');
  });

  it('get and describe show the pod, its node and its events', async () => {
    expect(await kubectl.run('get', 'pods', '-o', 'wide')).toMatch(
      /NAME +READY +STATUS +RESTARTS +AGE +IP +NODE +NOMINATED NODE +READINESS GATES\nweb +1\/1 +Running +0 +\d+s +[\d.]+ +n\d +<none> +<none>/,
    );
    const described = await kubectl.run('describe', 'pod', 'web');
    expect(described).toMatch(/Ready +True/);
    expect(described).toMatch(/IPs:\n +IP: +[\d.]+/);
    // Events are written asynchronously and in no fixed order.
    await eventually('kubectl describe shows the events of the pod', async () => {
      const told = await kubectl.run('describe', 'pod', 'web');
      return /Normal +Scheduled/.test(told) && /Normal +Started/.test(told);
    });
  });

  it('label, annotate and patch change the pod, and get -w shows the changes', async () => {
    const watching = kubectl.start(['get', 'pods', '-w', '--show-labels']);
    // Start reading now, because lines printed before the first read are lost.
    const change = lineOf(watching, /a=1,app=web,b=2/);
    await kubectl.run('label', 'pod', 'web', 'a=1');
    await kubectl.run('annotate', 'pod', 'web', 'note=x');
    await kubectl.run('patch', 'pod', 'web', '-p', '{"metadata":{"labels":{"b":"2"}}}');
    await change;
    watching.kill();
  });

  it("logs -f follows the pod's output", async () => {
    const following = kubectl.start(['logs', '-f', 'web']);
    await lineOf(following, /^line 7$/);
    following.kill();
  });

  it('exec runs a command with input, an exit code and a terminal', async () => {
    const failed = await kubectl.start(['exec', 'web', '--', 'sh', '-c', 'echo out; echo err >&2; exit 3']);
    expect([failed.exitCode, failed.stdout]).toEqual([3, 'out']);
    expect(
      (await kubectl.start(['exec', '-i', 'web', '--', 'wc', '-c'], { input: 'x'.repeat(100_000) })).stdout,
    ).toContain('100000');
    const inTerminal = [
      'script',
      '-qec',
      `${binary} -n ${kubectl.namespace} exec -it web -- tty`,
      '/dev/null',
    ] as const;
    const { stdout } = await execa(inTerminal[0], inTerminal.slice(1), {
      env: cluster.environment,
      timeout: 240_000,
    });
    expect(stdout).toMatch(/\/dev\/(pts\/\d+|console)/);
  });

  it('cp copies files in and out', async () => {
    const text = `copied by ${kubectl.namespace}\n`.repeat(10_000);
    const [there, back] = [join(scratch, 'there'), join(scratch, `back-${kubectl.namespace}`)];
    writeFileSync(there, text);
    await kubectl.run('cp', there, 'web:/tmp/copy');
    await kubectl.run('cp', 'web:/tmp/copy', back);
    expect(readFileSync(back, 'utf8')).toBe(text);
  });

  it('port-forward carries data', async () => {
    const serve = ['--', 'sh', '-c', 'echo served > /tmp/page; exec httpd -f -p 8087 -h /tmp'];
    await kubectl.run('run', 'served', '--image=busybox', '--port=8087', ...serve);
    await kubectl.run('wait', '--for=condition=Ready', 'pod/served', '--timeout=180s');
    const forwarding = kubectl.start(['port-forward', 'pod/served', ':8087']);
    const [, port] = await lineOf(forwarding, /127\.0\.0\.1:(\d+)/);
    const answer = await fetch(`http://127.0.0.1:${port}/page`);
    expect(await answer.text()).toBe('served\n');
    forwarding.kill();
  });

  it("attach shows the pod's new output", async () => {
    const attached = kubectl.start(['attach', 'web']);
    await lineOf(attached, /^line \d+$/);
    attached.kill();
  });

  it('debug adds a container that sees the processes of another', async () => {
    const args = ['debug', 'web', '-i', '--image=busybox', '--target=web', '-c', 'dbg', '--', 'sh'];
    const { exitCode, stdout } = await kubectl.start(args, { input: 'ps; exit 0\n' });
    expect(exitCode).toBe(0);
    expect(stdout).toMatch(/ 1 \S+ +sh -c echo started/);
    expect(await kubectl.run('get', 'pod', 'web')).toMatch(/web +1\/1 +Running +0 /);
  });

  // Regression test: newer kubectl versions send the copy as protobuf.
  it('debug --copy-to creates a copy with an extra container that shares the process namespace', async () => {
    const flags = ['--copy-to=copy', '--share-processes', '--image=busybox', '-c', 'dbg'];
    await kubectl.run('debug', 'web', ...flags, '--', 'sleep', '600');
    await kubectl.run('wait', '--for=condition=Ready', 'pod/copy', '--timeout=180s');
    expect(await kubectl.run('get', 'pod', 'copy')).toMatch(/copy +2\/2 +Running/);
    expect(await kubectl.run('exec', 'copy', '-c', 'dbg', '--', 'ps')).toMatch(
      / \d+ \S+ +sh -c echo started/,
    );
    await kubectl.run('delete', 'pod', 'copy', '--now', '--wait=false');
  });

  it('run --rm -i accepts input, runs to completion and deletes the pod', async () => {
    const args = [
      'run',
      'once',
      '--image=busybox',
      '--restart=Never',
      '--rm',
      '-i',
      '--',
      'sh',
      '-c',
      'read word; echo "got $word"',
    ];
    const { exitCode, stdout } = await kubectl.start(args, { input: 'typed\n' });
    expect(exitCode).toBe(0);
    expect(stdout).toContain('got typed');
    expect((await kubectl.start(['get', 'pod', 'once'])).stderr).toContain('pods "once" not found');
  });

  it('run --rm -i always prints the output of a command that exits immediately', async () => {
    for (let time = 0; time < 3; time++) {
      const args = ['run', 'brief', '--image=busybox', '--restart=Never', '--rm', '-i', '--', 'echo', 'hi'];
      const { exitCode, stdout } = await kubectl.start(args, { input: '' });
      expect([exitCode, stdout.includes('hi')]).toEqual([0, true]);
    }
  });

  it('expose and top work with pods', async () => {
    await kubectl.run('expose', 'pod', 'served', '--port=80', '--target-port=8087');
    expect(await kubectl.run('get', 'service', 'served')).toMatch(/served +ClusterIP/);
    await eventually('usage is known', async () => /web +\d+m +\d+Mi/.test(await kubectl.run('top', 'pod')));
    expect(await kubectl.run('top', 'node')).toMatch(/n1 +\d+m/);
  });

  it('drain refuses pods without a controller, and evicts them with --force', async () => {
    const node = await kubectl.run('get', 'pod', 'web', '-o', 'jsonpath={.spec.nodeName}');
    const refused = await kubectl.start(['drain', node]);
    expect([refused.exitCode, refused.stderr]).toEqual([1, expect.stringContaining('declare no controller')]);
    await kubectl.run('drain', node, '--force', '--grace-period=1', '--timeout=180s');
    expect(await kubectl.run('get', 'pods', '-A', '--field-selector', `spec.nodeName=${node}`)).toBe('');
    await kubectl.run('uncordon', node);
  });

  it('an HTTP lifecycle hook reaches another pod by its address', async () => {
    const serve = 'mkdir /www; echo ok > /www/bye; exec httpd -f -v -p 8080 -h /www';
    await kubectl.run('run', 'listener', '--image=busybox', '--', 'sh', '-c', serve);
    await kubectl.run('wait', '--for=condition=Ready', 'pod/listener', '--timeout=180s');
    const host = await kubectl.run('get', 'pod', 'listener', '-o', 'jsonpath={.status.podIP}');
    const httpGet = { host, port: 8080, path: '/bye' };
    const main = {
      name: 'main',
      image: 'busybox',
      command: ['sleep', '1000'],
      lifecycle: { preStop: { httpGet } },
    };
    const spec = { terminationGracePeriodSeconds: 3, containers: [main] };
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'polite' }, spec };
    expect(await kubectl.start(['apply', '-f', '-'], { input: JSON.stringify(pod) })).toMatchObject({
      exitCode: 0,
    });
    await kubectl.run('wait', '--for=condition=Ready', 'pod/polite', '--timeout=180s');
    await kubectl.run('delete', 'pod', 'polite');
    const requests = (await kubectl.run('logs', 'listener'))
      .split('\n')
      .filter((line) => line.includes('200'));
    expect(requests).toHaveLength(1);
    await kubectl.run('delete', 'pod', 'listener', '--now', '--wait=false');
  });

  it('delete --grace-period kills the pod after that period', async () => {
    await kubectl.run(
      'run',
      'stubborn',
      '--image=busybox',
      '--',
      'sh',
      '-c',
      'trap "" TERM; while true; do sleep 1; done',
    );
    await kubectl.run('wait', '--for=condition=Ready', 'pod/stubborn', '--timeout=180s');
    await kubectl.run('delete', 'pod', 'stubborn', '--grace-period=1', '--timeout=20s');
    await kubectl.run('delete', 'namespace', kubectl.namespace, '--timeout=180s');
  });
}

function manifestTests(cluster: LocalCluster): void {
  const kubectl = new Kubectl(cluster, binaries.at(-1)!);
  const manifest = 'manifests/10-kubernetes-pods.yaml';

  it('is applied, is reachable by its DNS name, and sees ConfigMap changes without a restart', async () => {
    await kubectl.run('create', 'namespace', kubectl.namespace);
    await kubectl.run('apply', '-f', manifest);
    await kubectl.run('wait', '--for=condition=Ready', 'pod/greeter', '--timeout=180s');
    await kubectl.run('wait', '--for=jsonpath={.status.phase}=Succeeded', 'pod/asker', '--timeout=180s');
    expect(await kubectl.run('logs', 'asker')).toContain('hello from a ConfigMap');
    expect(await kubectl.run('exec', 'greeter', '--', 'sh', '-c', 'echo $CODE; cat /door/code')).toBe(
      '1234\n1234',
    );
    expect(await kubectl.run('exec', 'greeter', '--', 'ping', '-c1', '127.0.0.1')).toContain(
      '1 packets received',
    );
    // This is the agent's last write to the status, which would otherwise change the version below.
    const ports = ['get', 'gt', 'greeter', '-o', 'jsonpath={.status.listeningPorts}'];
    await eventually('the agent has reported the ports', async () => (await kubectl.run(...ports)) !== '');
    const version = () => kubectl.run('get', 'pod', 'greeter', '-o', 'jsonpath={.metadata.resourceVersion}');
    const before = await version();
    await kubectl.run('apply', '-f', manifest);
    expect(await version()).toBe(before);
    await kubectl.run('patch', 'configmap', 'greeting', '-p', '{"data":{"index.html":"changed"}}');
    // Inside the pod, /etc/hosts maps the bare name to the pod itself, so qualify the Service name with its
    // namespace.
    const page = `http://greeter.${kubectl.namespace}/index.html`;
    const ask = ['exec', 'greeter', '--', 'wget', '-qO-', page];
    await eventually('the page changed', async () => (await kubectl.run(...ask)) === 'changed');
    expect(await kubectl.run('get', 'pod', 'greeter')).toMatch(/greeter +1\/1 +Running +0 /);
    await kubectl.run('delete', '-f', manifest, '--timeout=180s');
  });
}
