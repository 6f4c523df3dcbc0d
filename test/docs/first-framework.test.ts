/** Runs the first example framework of docs/extending/mesos-frameworks.md as a separate process. */
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { FakeMaster } from '../client/framework/fake-master.ts';
import { root } from '../structure/source-tree.ts';

it('launches five tasks on two offers, prints each status, and exits', async () => {
  const master = await FakeMaster.start();
  const program = execa(process.execPath, ['docs/examples/first-framework.ts', master.url], { cwd: root });
  await master.next('SUBSCRIBE');
  const launched: string[] = [];
  for (const cpus of [0.35, 4]) {
    master.offer(cpus);
    const { accept } = await master.next('ACCEPT');
    launched.push(...(accept?.operations?.[0]?.launch?.task_infos ?? []).map(({ task_id }) => task_id.value));
  }
  expect(launched).toEqual(['task-1', 'task-2', 'task-3', 'task-4', 'task-5']);
  for (const state of ['TASK_RUNNING', 'TASK_FINISHED'] as const)
    for (const task of launched) master.update(task, state);
  const { stdout } = await program;
  expect(stdout.split('\n')).toEqual([
    'registered as f1',
    ...launched.map((task) => `${task}: Running`),
    ...launched.map((task) => `${task}: Succeeded`),
  ]);
});
