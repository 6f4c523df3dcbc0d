/** Tests `gantry up --sim`, which starts a cluster of simulated nodes. */
import { beforeAll, expect, it } from 'vitest';
import type { LocalCluster } from '../local-cluster.ts';

const manifest = `apiVersion: gantry.dev/v1
kind: Job
metadata: {name: many}
spec:
  completions: 300
  template: {spec: {containers: [{name: main, command: [sleep, "1"], resources: {requests: {cpu: "8"}}}]}}
`;

export function manyNodesSuite(cluster: LocalCluster): void {
  beforeAll(async () => {
    await cluster.up('--sim', '100');
  });

  it('simulated nodes run more tasks than the real machine could', async () => {
    const { exitCode, stdout } = await cluster.gantry(['apply', '-f', '-', '--wait', '--timeout', '2m'], {
      input: manifest,
    });
    expect(stdout).toContain('300 of 300 tasks completed');
    expect(exitCode).toBe(0);
  });

  it('up adds simulated nodes but refuses to remove any', async () => {
    await cluster.up('--sim', '120');
    expect((await cluster.succeed('get', 'nodes', '-o', 'name')).stdout.split('\n')).toHaveLength(120);
    const fewer = await cluster.gantry(['up', '--name', cluster.name, '--sim', '10']);
    expect(fewer.stderr).toContain("has 120 simulated nodes, and 'gantry up' cannot remove nodes");
  });
}
