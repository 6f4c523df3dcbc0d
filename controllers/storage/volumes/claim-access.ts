/** Deletes the task that `gantry cp` started to reach a claim, if the command was killed and the task has ended. */
import { Task } from '../../../api/kinds/resources.ts';
import { claimAccessLabel } from '../../../api/kinds/storage/volume-names.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { controller } from '../../../client/controller.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';

const isLeftOver = ({ metadata, status }: Task): boolean =>
  metadata.labels?.[claimAccessLabel] !== undefined &&
  isTerminal(status.phase) &&
  !metadata.deletionTimestamp;

export const claimAccessController = controller(Task)
  .when(({ object }) => isLeftOver(object))
  .options({ name: 'claim-access' })
  .reconcile(async (task, { client }) => {
    const { namespace = '', name, resourceVersion = '' } = task.metadata;
    if (isLeftOver(task))
      await ignoringChanges(() =>
        client.delete(Task, { namespace, name }, { preconditions: { resourceVersion } }),
      );
  });
