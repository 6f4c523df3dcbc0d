/**
 * Makes many releases of one application, and samples the cluster's processes and disk use. Each commit changes a
 * ConfigMap and replaces a file of 64 KiB that does not compress, so that a growing clone shows. With `--build-every N`,
 * every Nth commit also changes an image that the cluster builds.
 *
 *   npm run bench -- releases [--releases 1500] [--build-every 50]
 */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { requestAnnotation } from '../../api/kinds/applications/application-names.ts';
import { currentRelease } from '../../api/kinds/applications/application-state.ts';
import { Application, Secret } from '../../api/kinds/resources.ts';
import { pathOf } from '../../test/kit/program-root.ts';
import { clusterProcesses, until, withGitServer } from '../kit/application-cluster.ts';
import { gantry, type LocalCluster } from '../kit/local-cluster.ts';
import type { Table } from '../kit/table.ts';

const samples = 10;
const key = { namespace: 'default', name: 'shop' };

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
    'build-every': { type: 'string', default: '0' },
  } as const;
  const { values } = parseArgs({ args, options });
  const [releases, buildEvery] = [Number(values.releases), Number(values['build-every'])];
  return withGitServer(async (cluster, server) => {
    const { client, env } = cluster;
    const git = await server.repository('shop');
    if (buildEvery > 0)
      await git.commit({
        'web/busybox': readFileSync(await pathOf('busybox')),
        'web/Dockerfile':
          'FROM scratch\nCOPY --chmod=755 busybox /\nCOPY version /\nCMD ["/busybox", "sleep", "9999999"]',
        'web/version': '0',
        'compose.yaml': { services: { web: { build: 'web', stop_grace_period: '1s' } } },
      });
    await git.push(filesOf(0));
    const paths = [...(buildEvery > 0 ? ['--path=compose.yaml'] : []), '--path=settings.json'];
    await execa(gantry, ['app', 'create', key.name, '--git', git.url, ...paths], { env });
    const rows: Table['rows'] = [];
    const startMs = performance.now();
    for (let release = 1; release <= releases; release++) {
      const isBuilt = buildEvery > 0 && release % buildEvery === 0;
      const commit = await git.push({
        ...filesOf(release),
        ...(isBuilt && { 'web/version': randomBytes(2 ** 20) }),
      });
      const body = { metadata: { annotations: { [requestAnnotation]: `sync/${release}` } } };
      await client.patch(Application, key, { type: 'merge', body });
      await until(
        `release ${release}`,
        async () => currentRelease((await client.get(Application, key)).status)?.commit === commit,
      );
      if (release % Math.ceil(releases / samples) === 0 || release === releases)
        rows.push([release, (performance.now() - startMs) / 1000, ...(await usage(cluster))]);
    }
    return {
      title: `A cluster of 3 nodes during ${releases} releases of one application`,
      columns: ['releases', 'seconds', 'processes', 'Secrets', "deployer's files, MiB", 'whole cluster, MiB'],
      rows,
      notes: [
        'The cluster includes the store, the history and the logs, which have retention limits of their own.',
      ],
    };
  });
}

async function usage({ client, home }: LocalCluster): Promise<number[]> {
  // Files come and go while du runs, which it reports as an error.
  const { stdout } = await execa('du', ['-k', home.directory], { reject: false });
  const sizes = stdout.split('\n').map((line) => line.split('\t') as [string, string]);
  const mebibytes = (matches: (path: string) => boolean): number =>
    sizes.reduce((sum, [size, path]) => sum + (matches(path) ? Number(size) / 1024 : 0), 0);
  return [
    clusterProcesses(home).length,
    (await client.list(Secret)).items.length,
    mebibytes((path) => /\/volumes\/(.*\/)?(work|tmp)$/.test(path)),
    mebibytes((path) => path === home.directory),
  ];
}
