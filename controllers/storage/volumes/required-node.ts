/** Finds the node on which a data task must read a volume, because of the access mode of the volume's claim. */
import { systemNamespace } from '../../../api/kinds/names.ts';
import { type PersistentVolumeClaim, Task } from '../../../api/kinds/resources.ts';
import { accessModeOf, isSingleNode } from '../../../api/kinds/storage/volume-access.ts';
import { dataTaskVolumes } from '../../../api/kinds/storage/volume-names.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import type { Caches } from '../../../client/controller.ts';
import { tasksThatMount } from './claim-switch.ts';

/** Returns the node that has mounted a single-node claim. The API server refuses a data task on any other node. */
export function requiredNode(claim: PersistentVolumeClaim, { cache }: Caches): string | undefined {
  if (!isSingleNode(accessModeOf(claim))) return undefined;
  const [user] = tasksThatMount(claim, cache(Task).list(claim.metadata.namespace));
  const isReader = (task: Task): boolean =>
    !isTerminal(task.status.phase) && dataTaskVolumes(task).includes(claim.spec.volumeName ?? '');
  return (user ?? cache(Task).list(systemNamespace).find(isReader))?.spec.nodeName;
}
