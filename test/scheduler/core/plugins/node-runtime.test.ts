import { expect, it } from 'vitest';
import { CoreCluster } from '../../core-cluster.ts';

const cluster = () =>
  new CoreCluster({
    older: {},
    plain: { runtimeHandlers: ['runc'] },
    sandbox: { runtimeHandlers: ['runsc'] },
  });

it('a task runs only on a node that has its runtime handler', () => {
  expect(cluster().answer({ runtimeHandler: 'runsc' })).toBe('sandbox');
  expect(cluster().answer({ runtimeHandler: 'crun' })).toContain('3 without runtime handler crun');
});

it('the overhead needs capacity on the node', () => {
  const task = { runtimeHandler: 'runsc', requests: { cpu: '3' }, overhead: { cpu: '2' } };
  expect(cluster().answer(task)).toContain('cpu');
});
