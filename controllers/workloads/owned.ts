/** Writes of what belongs to a workload of Kubernetes: its job, and what else it makes. */
import { Job, type Resource } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { controllerOf, type KubeObject, ownerReference } from '../../api/meta/object-meta.ts';
import type { Client, Draft } from '../../client/client.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import { messageOf } from '../../lib/errors.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import { jobNamesOf, podHashLabel, revisionLabel } from './job-of.ts';

/** What a Pod can say beyond a task has no effect. */
const parameters = { fieldValidation: 'Ignore' } as const;

/** Writes the job, or says of its owner why that cannot be. */
export async function keepJob(
  owner: KubeObject,
  wanted: Parameters<typeof writeJob>[1],
  { client, events }: Pick<ReconcileContext, 'client' | 'events'>,
): Promise<void> {
  try {
    await writeJob(owner, wanted, client);
  } catch (error) {
    // What is in the way for a moment is tried again.
    if (!hasReason(error, 'Conflict'))
      events.record(owner, { type: 'Warning', reason: 'FailedCreate', message: messageOf(error) });
    throw error;
  }
}

async function writeJob(
  owner: KubeObject,
  { job, spec }: { job: Job | undefined; spec: NonNullable<Draft<Job>['spec']> },
  client: Client,
): Promise<void> {
  if (job) {
    await ignoringChanges(() => client.update(Job, { ...job, spec: spec as Job['spec'] }, parameters));
    return;
  }
  const { namespace } = owner.metadata;
  const ownerReferences = [ownerReference(owner)];
  const jobNames = jobNamesOf({ kind: owner.kind, name: owner.metadata.name });
  for (const name of jobNames) {
    if (await createOwned(owner, Job, { metadata: { name, namespace, ownerReferences }, spec }, client))
      return;
  }
  throw new ApiError('AlreadyExists', `job ${jobNames[0]} exists and belongs to somebody else`);
}

/** False when there is one of that name that is somebody else's. What nobody has is taken over, as after an orphaning delete. */
export async function createOwned<T extends KubeObject>(
  owner: KubeObject,
  resource: Resource<T>,
  draft: Draft<T>,
  client: Client,
): Promise<boolean> {
  try {
    await client.create(resource, draft, parameters);
    return true;
  } catch (error) {
    if (!hasReason(error, 'AlreadyExists')) throw error;
  }
  const existing = await client.get(resource, {
    namespace: owner.metadata.namespace,
    name: draft.metadata.name ?? '',
  });
  const holder = controllerOf(existing);
  if (holder?.uid === owner.metadata.uid) return true;
  const isPredecessor = holder?.name === owner.metadata.name && holder.kind === owner.kind;
  if (isPredecessor && holder.apiVersion === owner.apiVersion) {
    // The garbage collector is about to take it away: what comes after it has its name.
    const what = `${existing.kind} ${existing.metadata.name}`;
    throw new ApiError('Conflict', `${what} is still there from an earlier ${owner.kind} of this name`);
  }
  if (holder) return false;
  if (!isOrphan(existing, draft)) return false;
  const ownerReferences = [...(existing.metadata.ownerReferences ?? []), ownerReference(owner)];
  await client.update(resource, { ...existing, metadata: { ...existing.metadata, ownerReferences } });
  return true;
}

/** Made for a workload once, that wanted the same type of job. A revision is never made for anything else. */
function isOrphan(object: KubeObject, wanted: Draft<KubeObject>): boolean {
  const { spec } = object as Partial<Job>;
  if (spec === undefined) return true;
  const { labels = {} } = spec.template.metadata;
  const isSameType = spec.type === (wanted as Draft<Job>).spec?.type;
  return isSameType && (podHashLabel in labels || revisionLabel in labels);
}
