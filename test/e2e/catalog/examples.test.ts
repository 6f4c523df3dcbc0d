// @module-tag release
/** Runs the examples of gRPC and MapReduce. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { needs, program } from '../../kit/prerequisites.ts';
import { withPython } from '../programs/installed.ts';
import { IsolatedCluster } from '../programs/isolated-cluster.ts';
import { catalogUser, slow, until } from './catalog-user.ts';
import { java, spark } from './images.ts';

const grpc = {
  isMet: existsSync('/usr/lib/python3/dist-packages/grpc'),
  reason: 'python3-grpcio is not installed',
};

describe('the example', { ...needs(grpc, spark, program('javac')), ...slow }, () => {
  const cluster = new IsolatedCluster('examples', () => ['--nodes', '2']);
  const { gantry } = catalogUser(cluster);

  it('of gRPC balances over replicas that come later too, and refuses another identity', async () => {
    await cluster.loadImage('grpc-python:1', { ...withPython(), config: { Env: ['PATH=/usr/bin:/bin'] } });
    await gantry('apply -f docs/examples/grpc/services.yaml --wait --timeout 3m');
    for (const replicas of [2, 3]) {
      await gantry(`scale job prices --replicas ${replicas}`);
      await until(
        async () =>
          expect(new Set((await gantry('logs job/checkout --tail 6')).match(/says prices-\d/g)).size).toBe(
            replicas,
          ),
        120_000,
      );
    }
    await gantry('patch job/checkout -p {"spec":{"template":{"spec":{"serviceAccountName":"default"}}}}');
    await until(
      async () => expect(await gantry('logs job/checkout')).toContain('only checkout may ask'),
      120_000,
    );
  });

  it('of MapReduce splits its input, counts beside the data, and merges the counts', async () => {
    const jars = join(spark.path, 'pyspark/jars');
    const used = readdirSync(jars).filter((name) => /^(hadoop|slf4j|log4j|jcl|snappy|lz4)/.test(name));
    await cluster.loadImage('spark:4.1', {
      ...java(),
      moved: Object.fromEntries(used.map((name) => [`spark/jars/${name}`, join(jars, name)])),
      files: { 'etc/passwd': 'root:x:0:0::/tmp:/bin/sh\n' },
      config: { Env: [...java().Env('/spark/bin'), 'SPARK_HOME=/spark'] },
    });
    await gantry('apply -f docs/examples/mapreduce/texts.yaml --wait');
    await gantry('exec texts-0 -- sh -c', 'yes to be or not to be | head -n 150000 >/input/first');
    await gantry('exec texts-1 -- sh -c', 'echo let it be >/input/second');
    await gantry('apply -f docs/examples/mapreduce/word-count.yaml');
    await gantry('wait workflow/word-count --for=condition=Complete --for=condition=Failed --timeout=10m');
    expect(await gantry('get workflow/word-count -o jsonpath={.status.outputs.counts}')).toBe(
      'be\t300001\nit\t1\nlet\t1\nnot\t150000\nor\t150000\nto\t300000',
    );
    expect(await gantry('logs workflow/word-count --step count0')).toContain('splits: 3');
    const nodesOf = (...pods: string[]) => cluster.field('.items[*].spec.nodeName', 'pods', ...pods);
    const nodes = await nodesOf('word-count-count0-0-0', 'word-count-count1-0-0');
    expect(nodes).toBe(await nodesOf('texts-0', 'texts-1'));
    expect(nodes.split(' ').sort()).toEqual(['n1', 'n2']);
  });
});
