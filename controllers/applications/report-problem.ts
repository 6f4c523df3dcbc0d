/** Writes a condition with which a controller reports a problem on an application. */
import { Application } from '../../api/kinds/resources.ts';
import { conditionOf, type Explanation, withCondition } from '../../api/meta/conditions.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import { ignoringChanges } from '../toolkit/ignoring-changes.ts';

/** Sets the condition to False, or removes it if there is no problem. */
export async function reportProblem(
  { client, clock }: Pick<ReconcileContext, 'client' | 'clock'>,
  application: Application,
  { type, problem }: { type: string; problem: Explanation | undefined },
): Promise<void> {
  const { status } = application;
  if (conditionOf(status.conditions, type)?.message === problem?.message) return;
  const conditions = problem
    ? withCondition(status.conditions, { type, status: 'False', ...problem }, clock.now())
    : (status.conditions ?? []).filter((condition) => condition.type !== type);
  await ignoringChanges(() =>
    client.updateStatus(Application, { ...application, status: { ...status, conditions } }),
  );
}
