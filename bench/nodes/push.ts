/**
 * Measures the time from `git push` until a small Node.js service serves the new commit through its Ingress. The push
 * is followed by a signed webhook, as a Git server sends it. The first release has warmed the build cache. Each push
 * finds the deployer asleep, unless `--awake` is set.
 *
 *   npm run bench -- push [--pushes 10] [--awake]
 */
import { createHmac } from 'node:crypto';
import { request } from 'node:http';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { Application, Node, Secret } from '../../api/kinds/resources.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { systemClock as clock, sleep } from '../../lib/clock.ts';
import type { WorkingCopy } from '../../test/kit/git-server.ts';
import { buildNodeImage, nodeImage } from '../../test/kit/node-image.ts';
import { until, untilAsleep, withGitServer } from '../kit/application-cluster.ts';
import { gantry, type LocalCluster } from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';

const serverOf = (text: string): string => `process.on('SIGTERM', () => process.exit());
require('node:http').createServer((request, response) => response.end('${text}')).listen(3000);
`;

const project = {
  Dockerfile: `FROM ${nodeImage}\nWORKDIR /app\nCOPY server.js .\nCMD ["node", "server.js"]\n`,
  'compose.yaml': `services:
  web:
    build: .
    expose: [3000]
    healthcheck: {test: "wget -qO- 127.0.0.1:3000"}
    x-gantry: {hosts: [shop.example]}
`,
};

/** The pause between two pushes, in which the previous version stops. */
const pauseMs = 5000;

export async function run(args: string[]): Promise<Table> {
  const options = {
    pushes: { type: 'string', default: '10' },
    awake: { type: 'boolean', default: false },
  } as const;
  const { pushes, awake } = parseArgs({ args, options }).values;
  return withGitServer(async (cluster, server) => {
    const { env } = cluster;
    await execa(gantry, ['image', 'load', await buildNodeImage(server.directory)], { env });
    // A deployer's builds can use stored images, but not those that are only on the nodes.
    await execa(gantry, ['build', '-t', nodeImage, '-f', '-', server.directory], {
      env: { ...env, XDG_CACHE_HOME: `${server.directory}/cache` },
      input: `FROM ${nodeImage}`,
    });
    const git = await server.repository('shop');
    await git.push({ ...project, 'server.js': serverOf('0') });
    await execa(gantry, ['app', 'create', 'shop', '--git', git.url], { env });
    await execa(gantry, ['expose', 'job/shop-deployer', '--host', 'hooks.example'], { env });
    return measure(cluster, git, { pushes: Number(pushes), awake });
  });
}

async function measure(
  cluster: LocalCluster,
  git: WorkingCopy,
  { pushes, awake }: { pushes: number; awake: boolean },
): Promise<Table> {
  const { client } = cluster;
  const address = (await client.get(Node, { name: 'n1' })).status.addresses![0]!.address;
  const secret = atob(
    (await client.get(Secret, { namespace: 'default', name: 'shop-webhook' })).data!['secret']!,
  );
  const send = (host: string, method = 'GET'): Promise<string | undefined> =>
    new Promise((resolve) => {
      const headers = { host, 'x-hub-signature-256': `sha256=${createHmac('sha256', secret).digest('hex')}` };
      request({ host: address, method, headers, agent: false }, async (response) =>
        resolve(response.statusCode! < 300 ? (await response.toArray()).join('') : undefined),
      )
        .on('error', () => resolve(undefined))
        .end();
    });
  await until('the proxy', async () => (await send('shop.example')) && send('hooks.example', 'POST'));
  const seconds: number[] = [];
  const counts = { sent: 0, failed: 0 };
  const visit = async (): Promise<string | undefined> => {
    const text = await send('shop.example');
    counts.sent++;
    if (text === undefined) counts.failed++;
    return text;
  };
  for (let version = 1; version <= pushes; version++) {
    await git.commit({ 'server.js': serverOf(`${version}`) });
    if (!awake) await untilAsleep(cluster, 'shop');
    const startMs = performance.now();
    await git.git('push', 'origin', 'HEAD');
    if ((await send('hooks.example', 'POST')) === undefined) throw new Error('the webhook failed');
    await until(`version ${version}`, async () => (await visit()) === `${version}`);
    seconds.push((performance.now() - startMs) / 1000);
    await until(`the end of release ${version + 1}`, async () => {
      await visit();
      const { status } = await client.get(Application, { namespace: 'default', name: 'shop' });
      return isConditionTrue(status.conditions, 'Released');
    });
    await sleep(clock, pauseMs);
  }
  return {
    title: `Seconds from a push until the new commit is served (3 nodes, ${pushes} pushes)`,
    columns: ['', 'best', 'median', 'worst'],
    rows: [
      [
        awake ? 'deployer awake' : 'deployer asleep',
        Math.min(...seconds),
        percentile(seconds, 0.5),
        Math.max(...seconds),
      ],
    ],
    notes: ['The target is 10 s.', `${counts.failed} of ${counts.sent} requests during the releases failed.`],
  };
}
