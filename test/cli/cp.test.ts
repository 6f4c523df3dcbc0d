/** `gantry cp` on a finished task. Real copies are tested in test/e2e. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Task } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
  const { client } = line.cluster;
  const metadata = { namespace: 'default', name: 'dump-0-0', labels: { [jobNameLabel]: 'dump' } };
  const volumes = [
    { name: 'out', persistentVolumeClaim: { claimName: 'dumps' } },
    { name: 'scratch', emptyDir: {} },
  ];
  const volumeMounts = [
    { name: 'out', mountPath: '/out', subPath: 'db' },
    { name: 'scratch', mountPath: '/out/tmp' },
  ];
  await client.create(Task, {
    metadata,
    spec: { volumes, containers: [{ name: 'main', command: ['true'], volumeMounts }] },
  });
  await client.patch(
    Task,
    metadata,
    { type: 'merge', body: { status: { phase: 'Failed' } } },
    { subresource: 'status' },
  );
});
afterAll(() => line.stop());

it.each([
  ['dump-0-0:/out/a.sql', '.', 'gantry cp pvc/dumps:/db/a.sql .'],
  ['job/dump:/out/a b', '.', "gantry cp 'pvc/dumps:/db/a b' ."],
  ['.', 'dump:/out', 'gantry cp . pvc/dumps:/db'],
  ['dump:/out/tmp/a', '.', '/out/tmp/a is not on a claim'],
  ['dump:/output', '.', '/output is not on a claim'],
])('cp %s %s says where the files of a finished task are', async (from, to, advice) => {
  expect(await line.gantry(['cp', from, to])).toMatchObject({
    code: 1,
    err: expect.stringContaining(advice),
  });
});
