/**
 * Measures exec latency from request to exit code on a real local cluster: plain `runc exec` on the node
 * versus exec through the API server and agent. The two alternate, so that background load affects both
 * equally.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { Task } from '../../api/kinds/resources.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { openStream } from '../../client/transport/open-stream.ts';
import { nodePlaces } from '../../cluster/local/cluster-home.ts';
import { gantry, onLocalCluster } from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';

const rounds = 100;
const name = 'target';

export function run(): Promise<Table> {
  return onLocalCluster(
    async ({ client, kubeconfig, home, env }) => {
      const containers = [{ name: 'main', command: ['sleep', '1000'], resources: {} }];
      await client.create(Task, { metadata: { namespace: 'default', name }, spec: { containers } });
      await execa(gantry, ['wait', `task/${name}`, '--for=jsonpath={.status.phase}=Running'], { env });
      const config = await loadClusterConfig([kubeconfig]);
      const { spec } = await client.get(Task, { namespace: 'default', name });
      const runcRoot = join(nodePlaces(home, { name: spec.nodeName! }).runDirectory, 'runc');
      const cid = readdirSync(runcRoot)[0] ?? '';
      const path = `/apis/gantry.dev/v1/namespaces/default/tasks/${name}/exec?command=true`;
      const [raw, through]: [number[], number[]] = [[], []];
      for (let round = 0; round < rounds; round++) {
        raw.push(await timed(() => execa('runc', ['--root', runcRoot, 'exec', cid, 'true'])));
        through.push(
          await timed(async () => {
            const stream = await openStream(config, path);
            for await (const _frame of stream.frames());
            stream.close();
          }),
        );
      }
      const row = (label: string, samples: number[]) => [
        label,
        percentile(samples, 0.5),
        percentile(samples, 0.99),
      ];
      return {
        title: `Exec latency in ms, from request to exit code (${rounds} runs)`,
        columns: ['', 'p50', 'p99'],
        rows: [row('runc exec', raw), row('through the API', through)],
      };
    },
    ['--nodes', '1'],
  );
}

async function timed(act: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await act();
  return performance.now() - beganMs;
}
