/**
 * The shared storage controller, which keeps Ceph's jobs in step with the cluster's nodes. It does nothing until
 * `gantry storage enable` has created the settings. Everything that needs Ceph's programs is left to the
 * operator (operator/main.ts).
 *
 * Invariant: the controller deletes no data. The nodes' local volumes have the reclaim policy Retain.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  ConfigMap,
  Job,
  Lease,
  Node,
  PersistentVolume,
  type Resource,
} from '../../../api/kinds/resources.ts';
import {
  currentStatus,
  roleLabel,
  settingsOf,
  sharedStorage,
  statusLease,
} from '../../../api/kinds/storage/shared-storage.ts';
import { undefinedIf } from '../../../api/meta/api-error.ts';
import { type KubeObject, keyOf } from '../../../api/meta/object-meta.ts';
import type { Draft } from '../../../client/client.ts';
import { controller, type Predicate, type ReconcileContext } from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { ignoringChanges, isWritten } from '../../toolkit/ignoring-changes.ts';
import { configData } from './ceph-config.ts';
import { decideSharedStorage } from './decide.ts';
import { addressOf, exclusionReason } from './members.ts';

const settingsKey = keyOf({ metadata: sharedStorage });
const statusKey = keyOf({ metadata: statusLease });
const toSettings = (): string[] => [settingsKey];
const hasRole = ({ metadata }: KubeObject): boolean => metadata.labels?.[roleLabel] !== undefined;

const whenEligibilityChanges: Predicate<Node> = (change) =>
  change.type !== 'updated' ||
  exclusionReason(change.old) !== exclusionReason(change.object) ||
  addressOf(change.old) !== addressOf(change.object);

export const sharedStorageController = controller(ConfigMap)
  .when(({ object }) => keyOf(object) === settingsKey)
  .watches(Lease, toSettings, ({ object }) => keyOf(object) === statusKey)
  .watches(Node, toSettings, whenEligibilityChanges)
  .watches(Job, toSettings, ({ type, object }) => type !== 'updated' && hasRole(object))
  .watches(PersistentVolume, toSettings, ({ type, object }) => type !== 'updated' && hasRole(object))
  .options({ name: 'shared-storage', concurrency: 1, backoff: { baseMs: 100, maxMs: 30_000 } })
  .reconcile(reconcileSharedStorage);

async function reconcileSharedStorage(config: ConfigMap, context: ReconcileContext): Promise<undefined> {
  const { cache, client, clock } = context;
  const settings = settingsOf(config);
  if (!settings) return;
  const stores = cache(PersistentVolume).list().filter(hasRole);
  const plan = decideSharedStorage({
    settings,
    status: currentStatus(cache(Lease).get(statusKey), clock.now()),
    nodes: cache(Node).list(),
    stores: new Set(stores.map(({ metadata }) => metadata.name)),
  });
  const data = configData(plan.settings);
  const isSaved =
    isDeepStrictEqual(data, config.data) ||
    (await isWritten(() => client.update(ConfigMap, { ...config, data })));
  if (!isSaved) return;
  const jobs = cache(Job).list(sharedStorage.namespace).filter(hasRole);
  try {
    await converge(PersistentVolume, { wanted: plan.stores, existing: stores }, context);
    await converge(Job, { wanted: plan.jobs, existing: jobs }, context);
  } catch (error) {
    context.events.record(config, { type: 'Warning', reason: 'FailedCreate', message: messageOf(error) });
    throw error;
  }
}

/** Creates the missing objects, and deletes those that are no longer wanted. */
async function converge<T extends KubeObject>(
  resource: Resource<T>,
  { wanted, existing }: { wanted: readonly Draft<T>[]; existing: readonly T[] },
  { client }: ReconcileContext,
): Promise<void> {
  const wantedNames = new Set(wanted.map(({ metadata }) => metadata.name));
  const existingNames = new Set<unknown>(existing.map(({ metadata }) => metadata.name));
  for (const { metadata } of existing)
    if (!wantedNames.has(metadata.name) && metadata.deletionTimestamp === undefined)
      await ignoringChanges(() =>
        client.delete(resource, metadata, { preconditions: { uid: metadata.uid } }),
      );
  for (const draft of wanted.filter(({ metadata }) => !existingNames.has(metadata.name)))
    await client.create(resource, draft).catch(undefinedIf('AlreadyExists'));
}
