// @module-tag ci
/** Runs tasks in real virtual machines, in a namespace that requires them. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { release } from 'node:os';
import { describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { vmHandler } from '../../../api/kinds/tasks/virtual-machine.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { builtCommand } from '../built-command.ts';
import { nodeTraces } from '../node-traces.ts';
import { shell, untilStopped } from '../sandbox-steps.ts';
import { TerminalSession } from '../terminal-session.ts';
import { machineCluster, machinePrerequisites, memory } from './machine-cluster.ts';

const extended = { tags: ['release'] };
const small = memory('64Mi');
const probe = { periodSeconds: 1, timeoutSeconds: 60, failureThreshold: 60 };

describe('a task in a virtual machine', machinePrerequisites, () => {
  const { cluster, apply, output, expectContainers, inside, qemuOf, killAgent } = machineCluster('vm-tasks');

  it('has its own kernel, logs, exec, probes, volumes, DNS and a Service', async () => {
    const pages = { name: 'pages', mountPath: '/www' };
    const serve = 'httpd -p 8080 -h /www; httpd -p 127.0.0.1:8081 -h /www; echo serving';
    const containers = [
      shell('server', `${serve}; ${untilStopped}`, {
        ...small,
        volumeMounts: [{ ...pages, readOnly: true }],
        readinessProbe: { ...probe, httpGet: { port: 8080 } },
      }),
      shell('client', `cp /settings/greeting /www/index.html; ${untilStopped}`, {
        ...small,
        securityContext: { runAsUser: 1000, runAsGroup: 1000 },
        volumeMounts: [pages, { name: 'settings', mountPath: '/settings' }],
        startupProbe: { ...probe, exec: { command: ['sh', '-c', '[ "$(id -u)" = 1000 ]'] } },
      }),
    ];
    const volumes = [
      { name: 'pages', emptyDir: {} },
      { name: 'settings', configMap: { name: 'settings' } },
    ];
    const ports = [{ port: 80, targetPort: 8080 }];
    await apply('ConfigMap', 'settings', { data: { greeting: 'hello\n' } });
    await apply('Service', 'site', { spec: { selector: { app: 'web' }, ports } });
    await apply('Pod', 'web', { spec: { containers, volumes } });
    await expectContainers('web', [{ ready: true }, { ready: true }]);
    expect(await output('logs', 'web', '-c', 'server')).toBe('serving');
    const script = 'uname -r; hostname; wget -qO- http://localhost:8081; wget -T 20 -qO- http://site';
    const [kernel, ...others] = (
      await eventually('the Service answers', () => inside('web/client', script))
    ).split('\n');
    expect(others).toEqual(['web', 'hello', 'hello']);
    expect(kernel).not.toBe(release());
  });

  it("runs QEMU without privileges, in the task's cgroup, and counts its overhead", async () => {
    const { metadata, spec } = await cluster.json<Task>('get', 'task', 'web');
    const pid = await qemuOf('web');
    const status = readFileSync(`/proc/${pid}/status`, 'utf8');
    expect(status).toMatch(/^Name:\tqemu.*^CapBnd:\t0+$.*^NoNewPrivs:\t1$.*^Seccomp:\t2$/ms);
    expect(Number(/^Uid:\t(\d+)/m.exec(status)?.[1])).toBeGreaterThan(2 ** 20);
    expect(readFileSync(`/proc/${pid}/uid_map`, 'utf8')).toMatch(/ 65536$/m);
    expect(readFileSync(`/proc/${pid}/cgroup`, 'utf8')).toContain(`/${metadata.uid}/`);
    expect(spec.overhead).toEqual({ cpu: '100m', memory: '256Mi' });
  });

  it('forwards ports, also of a server that listens on localhost', extended, async () => {
    for (const port of [8080, 8081]) {
      const forward = cluster.lines('port-forward', 'pod/web', `:${port}`);
      try {
        const [address] = /127\.0\.0\.1:\d+/.exec(await forward.next())!;
        expect(await (await fetch(`http://${address}`)).text()).toBe('hello\n');
      } finally {
        await forward.end();
      }
    }
  });

  it(
    'passes the input and exit code of exec, and kills a command whose client is gone',
    extended,
    async () => {
      const exec = ['exec', 'web', '-c', 'server'];
      const input = randomBytes(3_000_000).toString('hex');
      const piped = await cluster.gantry([...exec, '-i', '--', 'sh', '-c', 'cat; touch /www/x || exit 7'], {
        input,
      });
      expect([piped.exitCode, piped.stdout === input]).toEqual([7, true]);
      expect(piped.stderr).toContain('Read-only');
      expect((await cluster.gantry([...exec, '--', 'missing'])).stderr).toContain('"missing"');
      const session = cluster.lines(...exec, '--', 'sh', '-c', 'sleep 4321 & echo up; wait');
      await session.until(/up/);
      await session.end();
      await eventuallyPasses(async () => expect(await output(...exec, '--', 'ps')).not.toContain('4321'));
    },
  );

  it('gives exec and an attached container a terminal', extended, async () => {
    const debug = 'kubectl debug web -it --image=busybox --image-pull-policy=Never -c debug -- sh';
    for (const line of [`${builtCommand().join(' ')} exec -it web -c server -- sh`, debug]) {
      const terminal = new TerminalSession(line, cluster.environment);
      await terminal.sees('41 133', 'stty size\n');
      terminal.type('echo "$((6 * 7))$(tty)"; sleep 999\n');
      await terminal.sees('42/dev/pts/');
      await terminal.sees('after 130', '\x03echo "after $?"\n');
      terminal.type('exit 0\n');
      await terminal.sawEnd(0);
    }
  });

  it('lets containers share pipes and /dev/shm, and updates a ConfigMap', extended, async () => {
    await inside(
      'web/client',
      'echo shared > /dev/shm/x; mkfifo -m 666 /www/fifo; echo piped > /www/fifo 2>&- &',
    );
    expect(await inside('web/server', 'timeout 20 cat /dev/shm/x /www/fifo')).toBe('shared\npiped');
    await apply('ConfigMap', 'settings', { data: { greeting: 'changed' } });
    await eventuallyPasses(async () =>
      expect(await inside('web/client', 'cat /settings/greeting')).toBe('changed'),
    );
  });

  it('obeys network policies', extended, async () => {
    const { status } = await cluster.json<Task>('get', 'task', 'web');
    await apply('Namespace', 'other', {});
    const caller = { metadata: { name: 'caller', namespace: 'other' } };
    await apply('Pod', 'caller', { ...caller, spec: { containers: [shell('main', untilStopped)] } });
    const script = `wget -T 3 -qO- http://${status.addresses![0]}:8080 || echo blocked`;
    const call = () => output('exec', '-n', 'other', 'caller', '--', 'sh', '-c', script);
    await eventuallyPasses(async () => expect(await call()).toBe('hello'));
    await apply('NetworkPolicy', 'closed', { spec: { podSelector: {} } }, 'networking.k8s.io/v1');
    await eventuallyPasses(async () => expect(await call()).toBe('blocked'));
    await cluster.succeed('delete', 'networkpolicy', 'closed');
    await cluster.succeed('delete', 'pod', '-n', 'other', 'caller');
  });

  it('keeps running while the agent restarts, and then restarts one container', extended, async () => {
    const pid = await qemuOf('web');
    killAgent();
    await eventually('the agent is back', () => inside('web/client', 'true'));
    await cluster.gantry(['exec', 'web', '-c', 'server', '--', 'kill', '1']);
    await expectContainers('web', [
      { ready: true, restartCount: 1 },
      { ready: true, restartCount: 0 },
    ]);
    expect(await qemuOf('web')).toBe(pid);
  });

  it('gets a new machine if its QEMU dies', extended, async () => {
    process.kill(await qemuOf('web'), 'SIGKILL');
    const lastState = { terminated: { exitCode: 137 } };
    await expectContainers('web', [
      { ready: true, restartCount: 2, lastState },
      { ready: true, restartCount: 1, lastState },
    ]);
    await eventuallyPasses(async () =>
      expect(await inside('web/client', 'wget -T 5 -qO- http://site')).toBe('changed'),
    );
  });

  it('boots with the handler that chooses between KVM and emulation', extended, async () => {
    await apply('RuntimeClass', 'automatic', { handler: vmHandler }, 'node.k8s.io/v1');
    await cluster.succeed(
      'label',
      'namespace',
      'default',
      'gantry.dev/runtime-class=automatic',
      '--overwrite',
    );
    await apply('Pod', 'once', {
      spec: { restartPolicy: 'Never', containers: [shell('main', 'true', small)] },
    });
    await expectContainers('once', [{ state: { terminated: { exitCode: 0 } } }]);
    expect((await cluster.json<Task>('get', 'task', 'once')).spec.runtimeHandler).toBe(vmHandler);
    await cluster.succeed('delete', 'pod', 'once');
  });

  it('leaves nothing behind when it is deleted', async () => {
    await cluster.succeed('delete', 'pod', 'web');
    await eventuallyPasses(() => expect(nodeTraces(cluster, 'n1')).toEqual([]));
  });
});
