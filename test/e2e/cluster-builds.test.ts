// @module-tag ci
/** Builds in tasks, as a user who has the role `edit` in one namespace. Each test builds on the ones before it. */
import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { dirname, join, resolve } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  Application,
  Namespace,
  PersistentVolume,
  PersistentVolumeClaim,
  ResourceQuota,
  RoleBinding,
  ServiceAccount,
  StoredImage,
  Task,
} from '../../api/kinds/resources.ts';
import { usedBytesAnnotation } from '../../api/kinds/storage/volume-size.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { sha256Hex } from '../../lib/sha256.ts';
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

  it("frees the space of an application's expired builds while the registry runs", release, async () => {
    const key = { namespace: 'default', name: 'aged' };
    const {
      server,
      ca,
      clientCertificate: cert,
      clientKey: privateKey,
    } = await loadClusterConfig([cluster.environment['KUBECONFIG']!]);
    const send = (method: string, url: string, body = '', type = 'application/octet-stream') =>
      new Promise<string>((done, fail) => {
        const options = { method, ca, cert, key: privateKey, headers: { 'content-type': type } };
        request(new URL(url, server), options, (response) => {
          if (response.resume().statusCode! < 300) done(response.headers.location ?? '');
          else fail(new Error(`${method} ${url}: ${response.statusCode}`));
        })
          .on('error', fail)
          .end(body);
      });
    const configOf = (index: number): string => JSON.stringify({ index });
    const push = async (index: number): Promise<void> => {
      const [body, mediaType] = [configOf(index), 'application/vnd.oci.image.manifest.v1+json'];
      const digest = `sha256:${sha256Hex(body)}`;
      await send('PUT', `${await send('POST', '/v2/default/aged/blobs/uploads/')}&digest=${digest}`, body);
      const config = { mediaType: 'application/vnd.oci.image.config.v1+json', digest, size: body.length };
      const manifest = JSON.stringify({ schemaVersion: 2, mediaType, config, layers: [] });
      await send('PUT', '/v2/default/aged/manifests/latest', manifest, mediaType);
    };
    for (let index = 0; index < 13; index++) await push(index);
    const image = await admin.get(StoredImage, key);
    const time = '2020-01-01T00:00:00Z';
    const versions = image.versions.map((version) => ({ ...version, pushTime: time }));
    await admin.update(StoredImage, { ...image, versions });
    const application = await admin.create(Application, { metadata: key, spec: {} });
    const releases = [
      { number: 1, time, phase: 'Superseded' as const, images: [`aged@${versions.at(-1)!.digest}`] },
    ];
    await admin.updateStatus(Application, { ...application, status: { releases } });
    const claim = await admin.get(PersistentVolumeClaim, {
      namespace: 'kube-system',
      name: 'image-registry',
    });
    const { local } = (await admin.get(PersistentVolume, { name: claim.spec.volumeName! })).spec;
    const storage = join(local!.path, 'docker/registry/v2');
    await execa('find', [join(storage, 'repositories'), '-exec', 'touch', '-d', time, '{}', '+']);
    const isStored = (index: number): boolean => {
      const hex = sha256Hex(configOf(index));
      return existsSync(join(storage, 'blobs/sha256', hex.slice(0, 2), hex));
    };
    expect(isStored(1)).toBe(true);

    // An API server applies the rule when it starts.
    process.kill(cluster.parts.parts['apiserver']!.pid!, 'SIGKILL');
    await eventually('the space is freed', () => !isStored(1));
    expect([0, 2, 12].map(isStored)).toEqual([true, true, true]);
    await push(13);
    expect((await admin.get(StoredImage, key)).versions).toHaveLength(13);
  });
});
