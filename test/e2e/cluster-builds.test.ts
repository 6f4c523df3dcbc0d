// @module-tag ci
/** Builds in tasks, as a user who has the role `edit` in one namespace. Each test builds on the ones before it. */
import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  Namespace,
  PersistentVolume,
  PersistentVolumeClaim,
  ResourceQuota,
  RoleBinding,
  ServiceAccount,
  Task,
} from '../../api/kinds/resources.ts';
import { usedBytesAnnotation } from '../../api/kinds/storage/volume-size.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { eventually } from '../kit/eventually.ts';
import { needs, program, root } from '../kit/prerequisites.ts';
import { writeFiles } from '../operations/compose/projects.ts';
import { commandInProcess } from './command-in-process.ts';
import { type CommandResult, LocalCluster } from './local-cluster.ts';

const namespace = 'team';
const cacheKey = { namespace, name: 'gantry-build-cache' };
const release = { tags: ['release'] };
const secret = randomBytes(12).toString('hex');
const start = 'FROM scratch\nCOPY bin /bin\nRUN ["/bin/busybox", "--install", "-s", "/bin"]\n';
const app = `${start}COPY app /app
RUN --mount=type=secret,id=key echo $(wc -c </run/secrets/key) $(ls /app) $(readlink /app/link) $(stat -c %a /app/main.js) >/text
RUN echo "sees $(cat /proc/[0-9]*/comm | grep -cE 'node|buildah') builders and $(find / -xdev -name token | wc -l) tokens"
RUN echo "nice $(cut -d' ' -f19 /proc/self/stat), OOM score $(cat /proc/self/oom_score_adj)"
CMD ["cat", "/text"]`;
const waiting = `${start}RUN --mount=type=secret,id=key echo waiting && sleep 600`;

describe('a build in the cluster', needs(root, program('buildah'), program('busybox')), () => {
  const cluster = new LocalCluster('cluster-builds');
  const path = (...names: string[]): string => join(cluster.directory, 'work', ...names);
  const env = () => ({
    ...cluster.environment,
    KUBECONFIG: path('kubeconfig'),
    GANTRY_BUILDER: 'cluster',
    KEY: secret,
  });
  let admin: HttpClient;
  let first = '';

  const gantry = (...args: string[]): Promise<CommandResult> =>
    commandInProcess(args, { env: env(), timeoutMs: 180_000 });

  function buildArgs(name: string, dockerfile: string): string[] {
    writeFileSync(path(name), dockerfile);
    return ['build', path('context'), '-f', path(name), '-t', name, '--secret=id=key,env=KEY'];
  }

  async function build(name: string, dockerfile: string): Promise<{ digest: string; output: string }> {
    const { exitCode, stdout, stderr } = await gantry(...buildArgs(name, dockerfile));
    expect(exitCode, stderr).toBe(0);
    return { digest: /sha256:\w+/.exec(stdout)![0], output: stderr };
  }

  /** Starts the CLI as a process, and resolves while the build's RUN has the secret mounted. */
  async function startWaitingBuild() {
    const args = [resolve('dist/cli/main.js'), ...buildArgs('waiting', waiting)];
    const child = execa(process.execPath, args, { env: env(), reject: false });
    let output = '';
    child.stderr.on('data', (chunk) => (output += chunk));
    await eventually('RUN has started', () => /^waiting$/m.test(output));
    return { child };
  }

  const tasks = async (): Promise<Task[]> => (await admin.list(Task, { namespace })).items;
  const tasksAreGone = () => eventually('the tasks are gone', async () => (await tasks()).length === 0);

  async function filesWithSecret(): Promise<string> {
    const { volumeName = '' } = (await admin.get(PersistentVolumeClaim, cacheKey)).spec;
    const { local } = (await admin.get(PersistentVolume, { name: volumeName })).spec;
    return (await execa('grep', ['-rlsD', 'skip', secret, `${local!.path}/`], { reject: false })).stdout;
  }

  beforeAll(async () => {
    await cluster.up('--nodes', '1');
    const config = await loadClusterConfig([cluster.environment['KUBECONFIG']!]);
    admin = connect(config);
    await admin.create(Namespace, { metadata: { name: namespace } });
    const metadata = { namespace, name: 'developer' };
    await admin.create(ServiceAccount, { metadata });
    await admin.create(RoleBinding, {
      metadata,
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'edit' },
      subjects: [{ kind: 'ServiceAccount', ...metadata }],
    });
    await admin.create(ResourceQuota, {
      metadata,
      spec: { hard: { 'requests.storage': '2Gi', 'limits.memory': '8Gi' } },
    });
    const token = (await cluster.kubectl('create', 'token', 'developer', '-n', namespace)).stdout;
    const kubeconfig = {
      'current-context': 'team',
      clusters: [
        { name: 'team', cluster: { server: config.server, 'certificate-authority-data': btoa(config.ca!) } },
      ],
      users: [{ name: 'team', user: { token } }],
      contexts: [{ name: 'team', context: { cluster: 'team', user: 'team', namespace } }],
    };
    writeFiles(path(), {
      kubeconfig: JSON.stringify(kubeconfig),
      'context/.dockerignore': '**/*.key',
      'context/app/main.js': '',
      'context/app/private.key': '',
      'context/bin/busybox': readFileSync((await execa('which', ['busybox'])).stdout),
    });
    chmodSync(path('context/bin/busybox'), 0o755);
    chmodSync(path('context/app/main.js'), 0o640);
    symlinkSync('/etc/app', path('context/app/link'));
  });
  afterAll(async () => {
    admin?.close();
    await cluster.remove();
  });

  it('stores an image that tasks run, and hides the builder from RUN', async () => {
    const { digest, output } = await build('shop', app);
    first = digest;
    expect(output).toContain('sees 0 builders and 0 tokens\n');
    expect(output).toMatch(/^nice 1\d, OOM score 1000$/m);
    await tasksAreGone();
    const { metadata } = await admin.create(Task, {
      metadata: { namespace, name: 'run' },
      spec: {
        restartPolicy: 'Never',
        containers: [
          {
            name: 'main',
            image: 'shop',
            imagePullPolicy: 'Never',
            resources: { limits: { memory: '64Mi' } },
          },
        ],
      },
    });
    await eventually(
      'the task succeeds',
      async () => (await admin.get(Task, metadata)).status.phase === 'Succeeded',
    );
    expect((await gantry('logs', 'run')).stdout).toBe('24 link main.js /etc/app 640');
    await admin.delete(Task, metadata);
  });

  // Public case 81
  it('names the limit on user IDs when a step exceeds it', async () => {
    const dockerfile = `${start}RUN touch /f && chown 65535:65535 /f\nRUN chown 100001:100001 /f`;
    const { stderr } = await gantry(...buildArgs('owner', dockerfile));
    expect(stderr).toMatch(/line 5 of the Dockerfile.*has only the user and group IDs 0 to 65535/);
  });

  it('gives the same digest again, also beside another build', async () => {
    const [again, other] = await Promise.all([
      build('shop', app),
      build('other', 'FROM shop\nRUN cat /text'),
    ]);
    expect(again.digest).toBe(first);
    expect(other.output).toContain('24 link main.js');
  });

  it('takes only the disk space of its files, in the cache and in the registry', async () => {
    const { items } = await admin.list(PersistentVolume);
    expect(items.map(({ spec }) => spec.capacity['storage']).sort()).toEqual(['1Gi', '512Mi']);
    const { stdout } = await execa('du', ['-sxm', dirname(items[0]!.spec.local!.path)], { reject: false });
    expect(Number.parseInt(stdout, 10)).toBeLessThan(50);
  });

  it(
    'lowers the weight of the session of a RUN, which counts where there are no cgroups',
    release,
    async () => {
      const wait = "while grep -s 'nice 0' /proc/self/autogroup; do sleep 0.2; done";
      expect((await build('session', `${start}RUN ${wait}; echo lowered`)).output).toMatch(/^lowered$/m);
    },
  );

  it('fails with the line of the Dockerfile', release, async () => {
    expect(await gantry(...buildArgs('shop', `${start}RUN exit 3`))).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(/line 4 of the Dockerfile .*exit status 3/),
    });
    await tasksAreGone();
  });

  it('removes its task at Ctrl-C, and never writes a secret to the cache', release, async () => {
    const { child } = await startWaitingBuild();
    expect(await filesWithSecret()).toBe('');
    expect(JSON.stringify(await tasks())).not.toContain(secret);
    child.kill('SIGINT');
    expect((await child).exitCode).toBe(130);
    await tasksAreGone();
  });

  it("has a twentieth of the CPU weight of the node's other tasks", release, async () => {
    await tasksAreGone();
    const { child } = await startWaitingBuild();
    const [{ status }] = (await tasks()) as [Task];
    const groups = readFileSync(`/proc/${status.containerStatuses![0]!.pid}/cgroup`, 'utf8');
    child.kill('SIGINT');
    await child;
    const node = /:(\/gantry\/.*)_builds\//.exec(groups)![1];
    const weightOf = (group: string): number => {
      const files = [`/sys/fs/cgroup/cpu${group}/cpu.shares`, `/sys/fs/cgroup${group}/cpu.weight`];
      return Number(readFileSync(files.find(existsSync)!, 'utf8'));
    };
    expect(weightOf(`${node}_builds`) / weightOf(node!)).toBeCloseTo(1 / 20, 1);
  });

  it('ends when its client is killed', release, async () => {
    const { child } = await startWaitingBuild();
    child.kill('SIGKILL');
    await eventually('the task ends', async () =>
      (await tasks()).every(({ status }) => isTerminal(status.phase)),
    );
    for (const { metadata } of await tasks()) await admin.delete(Task, metadata);
  });

  it('fails when its task is killed, and leaves a cache that works', release, async () => {
    const { child } = await startWaitingBuild();
    for (const { metadata } of await tasks()) await admin.delete(Task, metadata, { gracePeriodSeconds: 0 });
    expect(await child).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('task was') });
    expect((await build('shop', app)).digest).toBe(first);
  });

  it('grows its cache up to half of the quota, and replaces it when it is nearly full', release, async () => {
    await build(
      'large',
      `${start}RUN --mount=type=cache,target=/cache head -c 900000000 /dev/zero >/cache/large`,
    );
    const cache = () => admin.get(PersistentVolumeClaim, cacheKey);
    await eventually('the claim has grown, and has its usage', async () => {
      const { metadata, status } = await cache();
      return (
        status.capacity?.['storage'] === '1Gi' && Number(metadata.annotations?.[usedBytesAnnotation]) > 9e8
      );
    });
    expect((await build('shop', app)).output).not.toMatch(/Using cache|without a cache/);
    expect((await cache()).spec.resources.requests).toEqual({ storage: '512Mi' });
  });

  it('is refused where tasks need an image, and creates no cache there', async () => {
    const labels = { 'gantry.dev/imageless-tasks': 'forbid' };
    await admin.create(Namespace, { metadata: { name: 'strict', labels } });
    const asAdmin = { env: { ...env(), ...cluster.environment }, timeoutMs: 180_000 };
    const { stderr } = await commandInProcess([...buildArgs('shop', app), '-n', 'strict'], asAdmin);
    expect(stderr).toMatch(/cannot build in the cluster: .*imageless-tasks=forbid/);
    expect((await admin.list(PersistentVolumeClaim, { namespace: 'strict' })).items).toEqual([]);
  });

  it('is refused in another namespace', async () => {
    expect(await gantry(...buildArgs('shop', app), '-n', 'default')).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('forbidden'),
    });
    expect((await admin.list(Task, { namespace: 'default' })).items).toEqual([]);
  });
});
