/**
 * A backup can catch a namespace or a CustomResourceDefinition while its contents are being deleted. A restore into the
 * same cluster does not recreate a terminating object, so it must not recreate those contents either. Nothing would
 * delete them, and a later namespace of that name would inherit them, including its RoleBindings.
 */
import { names } from '../../kinds/names.ts';
import { storeKey } from '../objects/keys.ts';
import type { Item, RegistryState } from './registry-state.ts';
import { isTerminating } from './reset-state.ts';
import type { RestorePlan } from './restore-plan.ts';

/** Removes from the backup the deleted contents of the namespaces and definitions whose deletion has since finished. */
export function dropEndedContents(saved: RegistryState, plan: RestorePlan): void {
  const ended = new Set<Item>();
  const hasEnded = (holder: Item): boolean =>
    isTerminating(holder) &&
    plan.now.objects.get(holder.key)?.object.metadata.uid !== holder.object.metadata.uid;
  for (const item of [...saved.objects.values()]) {
    const holder = !plan.now.objects.has(item.key) && holdersOf(item, saved).find(hasEnded);
    if (!holder) continue;
    ended.add(holder);
    saved.delete(item);
  }
  for (const { object } of ended)
    plan.except(
      'skip',
      object,
      'it was being deleted when the backup was taken, so its contents do not return',
    );
}

function holdersOf({ kindId, object }: Item, saved: RegistryState): Item[] {
  const [group, plural] = kindId.split('/');
  return [
    storeKey(names.Namespace, object.metadata.namespace ?? ''),
    storeKey(names.CustomResourceDefinition, `${plural}.${group}`),
  ].flatMap((key) => saved.objects.get(key) ?? []);
}
