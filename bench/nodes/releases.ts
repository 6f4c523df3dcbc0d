/**
 * Makes many releases of one application, and samples the cluster's processes and disk use. Each commit changes a
 * ConfigMap and replaces a file of 64 KiB that does not compress, so that a growing clone shows. After every 30th, a second
 * application releases an image that the cluster builds, with a new layer of 1 MiB.
 *
 *   npm run bench -- releases [--releases 1500] [--build-every 30]
 */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { requestAnnotation } from '../../api/kinds/applications/application-names.ts';
import { currentRelease } from '../../api/kinds/applications/application-state.ts';
import { minAgeMs } from '../../api/kinds/images/image-retention.ts';
import { cacheClaimName } from '../../api/kinds/images/registry-names.ts';
import { Application, PersistentVolume, Secret, StoredImage } from '../../api/kinds/resources.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { systemClock as clock, sleep } from '../../lib/clock.ts';
import type { GitServer, WorkingCopy } from '../../test/kit/git-server.ts';
import { pathOf } from '../../test/kit/program-root.ts';
import { clusterProcesses, until, withGitServer } from '../kit/application-cluster.ts';
import { gantry, type LocalCluster, partsOf } from '../kit/local-cluster.ts';
import type { Table } from '../kit/table.ts';

const samples = 5;
/** Covers the restart of the API server, and the garbage collections of the registry and of the nodes. */
const retentionMs = 65_000;

const filesOf = (release: number) => ({
  'settings.json': {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'settings' },
    data: { release: `${release}` },
  },
  ballast: randomBytes(64 * 1024),
});

export async function run(args: string[]): Promise<Table> {
  const options = {
    releases: { type: 'string', default: '1500' },
    'build-every': { type: 'string', default: '30' },
  } as const;
  const { values } = parseArgs({ args, options });
  const [releases, buildEvery] = [Number(values.releases), Number(values['build-every'])];
  return withGitServer(async (cluster, server) => {
    const deploySettings = await application(cluster, server, 'shop', filesOf(0));
    const deployImage = await application(cluster, server, 'web', {
      busybox: readFileSync(await pathOf('busybox')),
      Dockerfile:
        'FROM scratch\nCOPY --chmod=755 busybox /\nCOPY version /\nCMD ["/busybox", "sleep", "9999999"]',
      version: '0',
      'compose.yaml': { services: { web: { build: '.', stop_grace_period: '1s' } } },
    });
    const rows: Table['rows'] = [];
    const startMs = performance.now();
    for (let release = 1; release <= releases; release++) {
      await deploySettings(filesOf(release));
      if (buildEvery > 0 && release % buildEvery === 0) await deployImage({ version: randomBytes(2 ** 20) });
      if (release % Math.ceil(releases / samples) !== 0 && release !== releases) continue;
      await applyRetention(cluster);
      rows.push([release, (performance.now() - startMs) / 1000, ...(await usage(cluster))]);
    }
    return {
      title: `A cluster of 3 nodes during ${releases} releases of one application`,
      columns: [
        'releases',
        'seconds',
        'processes',
        'Secrets',
        'stored images',
        "deployers' files, MiB",
        'registry, MiB',
        'logs, MiB',
        'store, MiB',
        'build cache, MiB',
        "nodes' images, MiB",
        'whole cluster, MiB',
      ],
      rows,
      notes: ['The run ends before the logs are rotated and before history expires.'],
    };
  });
}

type Files = Parameters<WorkingCopy['push']>[0];

/** Creates an application, and returns a function that releases a commit. */
async function application(
  { client, env }: LocalCluster,
  server: GitServer,
  name: string,
  first: Files,
): Promise<(files: Files) => Promise<void>> {
  const key = { namespace: 'default', name };
  const git = await server.repository(name);
  await git.push(first);
  // A deployer with so short an interval never sleeps, which would end its processes and delete its files.
  await execa(gantry, ['app', 'create', name, '--git', git.url, '--interval=9s'], { env });
  let count = 0;
  return async (files) => {
    const commit = await git.push(files);
    const body = { metadata: { annotations: { [requestAnnotation]: `sync/${++count}` } } };
    await client.patch(Application, key, { type: 'merge', body });
    await until(
      `commit ${count} of ${name}`,
      async () => currentRelease((await client.get(Application, key)).status)?.commit === commit,
    );
  };
}

/**
 * Images expire an hour after their push, and on a node a day after their last use. So that the benchmark takes less than
 * days, this function backdates the images and their files, and restarts the API server, which then applies its rule.
 */
async function applyRetention({ client, home }: LocalCluster): Promise<void> {
  const pushTime = timestamp(clock.now() - 24 * minAgeMs);
  for (const image of (await client.list(StoredImage)).items) {
    const versions = image.versions.map((version) => ({ ...version, pushTime }));
    await client.update(StoredImage, { ...image, versions });
  }
  const files = [
    '(',
    '-path',
    '*/docker/registry/v2/repositories/*',
    '-o',
    '-path',
    '*/images/*/meta.json',
    ')',
  ];
  const backdate = ['-exec', 'touch', '-r', '{}', '-d', '-25 hours', '{}', ';'];
  await execa('find', [home.directory, ...files, ...backdate], { reject: false });
  process.kill(partsOf(home).parts['apiserver']!.pid, 'SIGKILL');
  await sleep(clock, retentionMs);
  await until('the API server', () => client.list(Application).catch(() => false));
}

async function usage({ client, home }: LocalCluster): Promise<number[]> {
  // Files come and go while du runs, which it reports as an error.
  const { stdout } = await execa('du', ['-k', home.directory], { reject: false });
  const cacheVolume = (await client.list(PersistentVolume)).items.find(
    ({ spec }) => spec.claimRef?.name === cacheClaimName,
  );
  const sizes = stdout.split('\n').map((line) => line.split('\t') as [string, string]);
  const imageStores = sizes.filter(([, path]) => path.endsWith('/names')).map(([, path]) => dirname(path));
  const mebibytes = (matches: (path: string) => boolean): number =>
    sizes.reduce((sum, [size, path]) => sum + (matches(path) ? Number(size) / 1024 : 0), 0);
  return [
    await lastingProcesses(home),
    (await client.list(Secret)).items.length,
    (await client.list(StoredImage)).items.flatMap(({ versions }) => versions).length,
    mebibytes((path) => /\/volumes\/(.*\/)?(work|tmp)$/.test(path)),
    mebibytes((path) => path.endsWith('/docker/registry/v2')),
    mebibytes((path) => path.endsWith('/logs')),
    mebibytes((path) => path === join(home.directory, 'store')),
    mebibytes((path) => path === cacheVolume?.spec.local?.path),
    mebibytes((path) => imageStores.includes(path)),
    mebibytes((path) => path === home.directory),
  ];
}

/** Counts the processes that live for three seconds, which leaves out a deployer's running check of its repository. */
async function lastingProcesses(home: LocalCluster['home']): Promise<number> {
  const earlier = new Set(clusterProcesses(home));
  await sleep(clock, 3000);
  return clusterProcesses(home).filter((pid) => earlier.has(pid)).length;
}
