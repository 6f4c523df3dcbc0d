// @module-tag release
/** The template flink, with the example of its page. */
import { describe, expect, it } from 'vitest';
import { needs, program } from '../../kit/prerequisites.ts';
import { textOf } from '../../structure/source-tree.ts';
import { IsolatedCluster } from '../programs/isolated-cluster.ts';
import { receivedAlerts, startAlertReceiver } from './alert-receiver.ts';
import { catalogUser, slow, until } from './catalog-user.ts';
import { flink } from './images.ts';

const example = 'docs/examples/flink';

describe('the template flink', { ...needs(flink, program('javac')), ...slow }, () => {
  const cluster = new IsolatedCluster('template-flink', () => [
    '--nodes',
    '2',
    ...user.sharedDirectoryFlags(),
  ]);
  const user = catalogUser(cluster);
  const { gantry } = user;
  const sql = (text: string) =>
    user.withInput(textOf(`${example}/clicks.sql`) + text, 'exec -i job/stream -- sh /scripts/sql.sh');
  const inSite = (script: string) => gantry('exec job/clicks -c source -- sh -c', script);
  let job = '';
  const askManager = async (path: string) =>
    JSON.parse(await gantry(`exec job/stream -- curl -fsS http://127.0.0.1:8081${path}`));
  const askFlink = (path = '') => askManager(`/jobs/${job}${path}`);
  const hasParallelism = (parallelism: number) =>
    until(async () =>
      expect((await askFlink()).vertices[0]).toMatchObject({ status: 'RUNNING', parallelism }),
    );

  /** Waits until the job's counts equal those of the source's files, for every window up to the present one. */
  async function countsAreExact() {
    const end = Math.ceil(Date.now() / 10_000) * 10 + 10;
    const totals = (files: string, action: string) =>
      inSite(
        `cat /data/${files} | awk -F, '$1 < ${end} { ${action} } END { for (w in n) print w, n[w] }' | sort`,
      );
    await until(async () => {
      expect(Date.now() / 1000).toBeGreaterThan(end);
      const counted = await totals('counts/part-*', 'if ($2 > n[$1]) n[$1] = $2');
      expect(counted).toMatch(/^\d+ \d+/);
      expect(counted).toBe(await totals('clicks/*', 'n[substr($1, 1, 9) "0"]++'));
    });
  }

  it('counts a stream in windows', async () => {
    await user.loadImages('flink');
    await user.createSharedClass();
    await startAlertReceiver(cluster);
    await gantry('cordon n1');
    await user.create('stream', 'flink', 'storageClass=files', 'checkpointSeconds=5', 'cpu=200m');
    await gantry('uncordon n1');
    await gantry('cordon n2');
    await gantry(`apply -f ${example}/site.yaml --wait`);
    job = /submitted job (\w+)/.exec(await sql(textOf(`${example}/counts.sql`)))![1]!;
    await hasParallelism(2);
    await countsAreExact();
    expect(await gantry('why connection clicks stream 8081')).toContain('ingress  refused');
  });

  it('charts an anomaly, and alerts on it', async () => {
    const chart = () => inSite('wget -qO- http://clicks:8080/');
    expect(await chart()).toMatch(/steelblue.*: normal/s);
    await inSite('sh /scripts/click.sh 6000');
    await until(async () => expect(await chart()).toMatch(/firebrick.*: anomaly/s));
    await until(async () => expect(await receivedAlerts(cluster)).toContain(': normal'), 120_000);
  });

  it('keeps its counts exact through a rescale', async () => {
    await gantry('app sync stream --set workers=2');
    await hasParallelism(3);
    await countsAreExact();
  });

  it('answers a query on the live stream, ends its job, and names the line of an error', async () => {
    const query = `SELECT page, 'a;b' FROM clicks -- not; this\nWHERE epoch > UNIX_TIMESTAMP() - 30 AND page = '/page/3' LIMIT 2`;
    expect(await sql(query)).toMatch(/OK(\n\+I\[\/page\/3, a;b\]){2}$/);
    const { jobs } = await askManager('/jobs');
    expect(jobs.filter(({ id }: { id: string }) => id !== job)).toMatchObject([{ status: 'CANCELED' }]);
    await expect(sql('SELECT pgae FROM clicks')).rejects.toThrow(/line 4.*'pgae' not found/);
  });

  it('keeps its counts exact through the loss of the node of its manager and a worker', async () => {
    await cluster.loseNode('n2');
    await countsAreExact();
    expect((await askFlink('/checkpoints')).counts.restored).toBeGreaterThan(0);
  });

  it('is not healthy while a job keeps crashing', async () => {
    await inSite('echo not-a-number,/ >/data/clicks/.bad; mv /data/clicks/.bad /data/clicks/bad');
    await until(async () =>
      expect(await gantry('why job/stream').catch(String)).toContain(`${job} keeps crashing`),
    );
  });
});
