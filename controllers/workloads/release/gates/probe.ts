/** Checks a gate by running a Probe's check. The Probe's status can be a minute old, and may describe the old version. */
import type { GateStatus } from '../../../../api/kinds/jobs/staged-release.ts';
import type { Probe, Task } from '../../../../api/kinds/resources.ts';
import { taskAddress } from '../../../../api/kinds/tasks/task-address.ts';
import { type CheckContext, runCheck } from '../../../monitoring/probe/check.ts';

/** `contextFor` returns a context that resolves a Service's name to one of the given tasks, if possible. */
export async function checkProbe(
  probe: Probe,
  tasks: Record<'canaries' | 'stable', readonly Task[]>,
  contextFor: (tasks: readonly Task[]) => CheckContext,
): Promise<GateStatus> {
  const subject = `Probe ${JSON.stringify(probe.metadata.name)}`;
  const { isSuccess, message, hasReached } = await checkOn(probe, tasks.canaries, contextFor);
  if (isSuccess) return { result: 'Passed', message: `${subject} succeeded` };
  // Compare with the stable version only if the check connected to a task. Any other target would just fail again.
  const stable = hasReached ? await checkOn(probe, tasks.stable, contextFor) : undefined;
  return stable?.hasReached && !stable.isSuccess
    ? { result: 'NoData', message: `${subject}: ${message}, but it fails for the stable version too` }
    : { result: 'Failed', message: `${subject}: ${message}` };
}

/** `hasReached` says whether the check connected to one of the tasks directly. */
async function checkOn(
  { spec }: Probe,
  tasks: readonly Task[],
  contextFor: (tasks: readonly Task[]) => CheckContext,
): Promise<{ isSuccess: boolean; message: string | undefined; hasReached: boolean }> {
  const { outgoing, ...context } = contextFor(tasks);
  let hasReached = false;
  const targetOf: typeof outgoing.targetOf = (host, port) => {
    const target = outgoing.targetOf(host, port);
    hasReached ||= tasks.some(
      (task) => task.metadata.uid === target?.task.metadata.uid && taskAddress(task) === target?.address,
    );
    return target;
  };
  const { isSuccess, message } = await runCheck(spec, { ...context, outgoing: { ...outgoing, targetOf } });
  return { isSuccess, message, hasReached };
}
