// @module-tag ci
/** Runs tasks under the real gVisor, in a namespace that requires it. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { sandboxProblem } from '../../nodeagent/runtime/oci/runtimes/gvisor.ts';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { needs, type Prerequisite, program } from '../kit/prerequisites.ts';
import { LocalCluster } from './local-cluster.ts';
import { sandboxSteps, shell, untilStopped } from './sandbox-steps.ts';

const cluster = new LocalCluster('gvisor');
/** Debian's runsc supports only this handler on every kernel. */
const handlerFlag = process.env['GANTRY_GVISOR_HANDLER'] ?? 'runsc-hostinet=/usr/bin/runsc';
const [handler, runsc = ''] = handlerFlag.split('=');
const extended = { tags: ['release'] };

const problem = await sandboxProblem(runsc);
/** Some releases of runsc crash on CPUs with AMX. On any other CPU, a sandbox that does not run fails CI. */
const workingSandbox: Prerequisite = {
  isMet: problem === undefined,
  reason: problem ?? '',
  isOptional: readFileSync('/proc/cpuinfo', 'utf8').includes('amx_tile'),
};

// With Debian 12's runsc-hostinet, a blocking read of a socket fails. `nc` and `read -t` poll before they read.
const readRequest = 'while read -t 60 line; do echo "$line"; case "$line" in ?) break; esac; done';
const serve = `nc -ll -p 8080 -e sh -c '${readRequest} | httpd -i -h /www'`;
const get = (peer: string): string => `printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 20 ${peer} | grep hello`;
const { apply, output, expectContainers } = sandboxSteps(cluster);
const inWeb = (script: string): Promise<string> =>
  output('exec', 'web', '-c', 'client', '--', 'sh', '-c', script);

async function startWeb(): Promise<void> {
  const volumeMounts = [{ name: 'pages', mountPath: '/www' }];
  const probe = { periodSeconds: 1, timeoutSeconds: 30 };
  const containers = [
    shell('server', `${serve} & echo serving; ${untilStopped}`, {
      volumeMounts: [{ ...volumeMounts[0], readOnly: true }],
      readinessProbe: { ...probe, httpGet: { port: 8080 } },
    }),
    shell('client', untilStopped, {
      securityContext: { runAsUser: 1000 },
      startupProbe: { ...probe, exec: { command: ['sh', '-c', '[ "$(id -u)" = 1000 ]'] } },
    }),
  ];
  const initContainers = [shell('write', 'echo hello > /www/index.html', { volumeMounts })];
  await apply('Service', 'site', {
    spec: { selector: { app: 'web' }, ports: [{ port: 80, targetPort: 8080 }] },
  });
  await apply('Pod', 'web', {
    spec: { initContainers, containers, volumes: [{ name: 'pages', emptyDir: {} }] },
  });
  await expectContainers('web', [{ ready: true }, { ready: true }]);
}

describe('gVisor', needs(program('runsc'), workingSandbox), () => {
  beforeAll(async () => {
    await cluster.up('--nodes', '1', '--agent-flag', `runtime-handlers=${handlerFlag}`);
    const overhead = { podFixed: { memory: '64Mi' } };
    await apply('RuntimeClass', 'gvisor', { handler, overhead }, 'node.k8s.io/v1');
    await cluster.succeed('label', 'namespace', 'default', 'gantry.dev/runtime-class=gvisor');
    await startWeb();
  });
  afterAll(async () => {
    await cluster.remove();
    await eventuallyPasses(() => expect(cluster.traces()).toEqual([]));
  });

  it('runs a web server with logs, exec, probes, a volume, DNS and a Service', async () => {
    await eventuallyPasses(async () => expect(await output('logs', 'web', '-c', 'server')).toBe('serving'));
    const script = `dmesg | head -n 1; hostname; ${get('127.0.0.1 8080')}; ${get('site 80')}`;
    await eventuallyPasses(async () =>
      expect(await inWeb(script)).toMatch(/Starting gVisor.*\nweb\nhello\nhello$/),
    );
  });

  it('forwards a port', extended, async () => {
    const forward = cluster.lines('port-forward', 'pod/web', ':8080');
    try {
      const [address] = /127\.0\.0\.1:\d+/.exec(await forward.next())!;
      expect(await (await fetch(`http://${address}`)).text()).toBe('hello\n');
    } finally {
      await forward.end();
    }
  });

  it(
    'passes the input and the exit code of exec, and kills a command whose client is gone',
    extended,
    async () => {
      const exec = ['exec', 'web', '-c', 'server'];
      const piped = await cluster.gantry([...exec, '-i', '--', 'sh', '-c', 'cat; touch /www/x || exit 7'], {
        input: 'in',
      });
      expect(piped).toMatchObject({
        exitCode: 7,
        stdout: 'in',
        stderr: expect.stringContaining('Read-only'),
      });
      expect((await cluster.gantry([...exec, '--', 'missing'])).stderr).toContain('missing');
      const session = cluster.lines(...exec, '--', 'sh', '-c', 'echo up; exec sleep 4321');
      await session.until(/up/);
      await session.end();
      await eventuallyPasses(async () => expect(await output(...exec, '--', 'ps')).not.toContain('4321'));
    },
  );

  it('runs a debug container in the sandbox', extended, async () => {
    const flags = ['--image=busybox', '--image-pull-policy=Never', '-c', 'debug'];
    const { exitCode, stderr } = await cluster.kubectl(
      'debug',
      'web',
      ...flags,
      '--',
      'sh',
      '-c',
      get('127.0.0.1 8080'),
    );
    expect(exitCode, stderr).toBe(0);
    await eventuallyPasses(async () => expect(await output('logs', 'web', '-c', 'debug')).toBe('hello'));
  });

  it('keeps running while the agent restarts, and then restarts one container', extended, async () => {
    process.kill(cluster.parts.parts['node-n1']!.pid, 'SIGKILL');
    await eventually('the agent is back', () => inWeb('true'));
    await cluster.gantry(['exec', 'web', '-c', 'server', '--', 'kill', '1']);
    await expectContainers('web', [
      { ready: true, restartCount: 1 },
      { ready: true, restartCount: 0 },
    ]);
    await eventuallyPasses(async () => expect(await inWeb(get('site 80'))).toBe('hello'));
  });

  it('gives a Gantry Job its own network', extended, async () => {
    const spec = { containers: [shell('main', `${get('site 80')} && dmesg`)] };
    await apply('Job', 'once', { spec: { type: 'Batch', template: { spec } } }, 'gantry.dev/v1');
    await eventuallyPasses(async () => expect(await output('logs', 'job/once')).toMatch(/hello\n.*gVisor/));
  });

  it.each<[string, object, object]>([
    ['exit', shell('main', 'exit 3'), { exitCode: 3 }],
    ['typo', shell('main', '', { command: ['typo'] }), { message: expect.stringContaining('typo') }],
    [
      'memory',
      shell('main', 'dd if=/dev/zero of=/dev/null bs=500M count=1', {
        resources: { limits: { memory: '32Mi' } },
      }),
      { reason: 'OOMKilled' },
    ],
  ])('reports why a container ended: %s', extended, async (name, container, terminated) => {
    await apply('Pod', name, { spec: { restartPolicy: 'Never', containers: [container] } });
    await expectContainers(name, [{ state: { terminated } }]);
  });

  it('leaves no process behind when a Pod is deleted', async () => {
    await cluster.succeed('delete', 'pod', 'web');
    await eventuallyPasses(() =>
      expect(cluster.traces().filter((line) => /conmon|\/monitor|\/handlers\//.test(line))).toEqual([]),
    );
  });
});
