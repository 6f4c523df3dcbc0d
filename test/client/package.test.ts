/** Tests the built package (dist/) by importing it as a dependent project would. */
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { root } from '../structure/source-tree.ts';

it('gantry/rx returns Observables that work with rxjs operators', async () => {
  const project = `
    import { take } from 'rxjs';
    import { changesOf } from 'gantry/rx';
    const informer = { onChange: (tell) => tell('changed') };
    changesOf(informer).pipe(take(1)).subscribe(console.log);`;
  const { stdout } = await execa(process.execPath, ['--input-type=module', '-e', project], { cwd: root });
  expect(stdout).toBe('changed');
});

it('gantry/scheduler places tasks without a cluster', async () => {
  const project = `
    import { taskScheduler } from 'gantry/scheduler';
    const tasks = [{ id: 'a', requests: { cpu: 1 } }, { id: 'b', requests: { cpu: 4 } }];
    const { assignments, unplaced } = taskScheduler().scheduleOnce(tasks, [{ id: '1', node: 'n1', resources: { cpu: 2 } }]);
    console.log(assignments[0].node, assignments[0].tasks[0].id, unplaced[0].reasons[0].reason);`;
  const { stdout } = await execa(process.execPath, ['--input-type=module', '-e', project], { cwd: root });
  expect(stdout).toBe('n1 a insufficient cpu');
});
