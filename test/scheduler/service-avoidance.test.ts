import { expect, it } from 'vitest';
import { builderCommand } from '../../api/kinds/images/builder-task.ts';
import { ClassIndex } from '../../scheduler/core/class-index.ts';
import { schedulingTask } from '../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, taskOf } from './core-cluster.ts';

it('a build takes the node with the fewest services, while other tasks are packed', () => {
  const service = { requests: { cpu: '1' }, restartPolicy: 'Always' } as const;
  const cluster = new CoreCluster({ n1: {}, n2: {} })
    .run('proxy-1', 'n1', service)
    .run('proxy-2', 'n2', service)
    .run('web', 'n1', service);
  const index = new ClassIndex(cluster.profile, cluster.state.snapshot);
  const nodeFor = (program: string): string | undefined => {
    const task = taskOf(program, { requests: { cpu: '100m' }, restartPolicy: 'Never' });
    Object.assign(task.spec.containers[0]!, { image: undefined, command: [program] });
    return index.schedule(schedulingTask(task)).node;
  };
  expect(['make', builderCommand].map(nodeFor)).toEqual(['n1', 'n2']);
});
