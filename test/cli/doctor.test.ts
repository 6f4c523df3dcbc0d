import { afterAll, beforeAll, expect, it } from 'vitest';
import { Node } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
  await line.cluster.client.create(Node, { metadata: { name: 'silent' } });
});
afterAll(() => line.stop());

it('a failure is printed with its fix, and makes the command fail', async () => {
  const { code, out } = await line.gantry('doctor --only cluster');
  expect(out).toMatch(
    /^nodes +FAILURE +node silent: not Ready: .*\n +fix: run 'gantry doctor' on that machine/m,
  );
  expect(out).toMatch(/^\d+ failures?, \d+ warnings?$/m);
  expect(code).toBe(1);
});

it('the JSON output has the counts, and advice for every problem', async () => {
  const { failures, host, cluster } = JSON.parse((await line.gantry('doctor --only cluster -o json')).out);
  const failed = cluster.filter(({ status }: { status: string }) => status === 'failure');
  expect([failures, host]).toEqual([failed.length, undefined]);
  expect(failed).toContainEqual({
    check: 'nodes',
    status: 'failure',
    message: expect.stringContaining('node silent'),
    advice: expect.any(String),
  });
});

it('a user without cluster-wide permissions learns nothing about the nodes', async () => {
  const { code, out } = await line.gantry('doctor --only cluster', { user: { name: 'alice', groups: [] } });
  expect(out).toMatch(/^access +FAILURE +cannot check the cluster: .*\n +fix: use an administrator's/m);
  expect(out).not.toContain('silent');
  expect(code).toBe(1);
});
