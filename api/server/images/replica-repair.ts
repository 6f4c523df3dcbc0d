/**
 * Keeps every stored image on two nodes: adds a replica of the registry when one is missing, copies to each replica what
 * it lacks, and removes the replicas that are no longer needed. It also supplies the health check `image-registry`.
 *
 * Every API server runs this loop. Each step is safe to repeat, and the servers copy in different orders.
 */
import { messageOf } from '../../../lib/errors.ts';
import { Loop } from '../../../lib/loop.ts';
import { shuffled } from '../../../lib/random.ts';
import {
  imageNameOf,
  registryFiles,
  registryRoot,
  replicaNames,
  revisionPath,
  storageName,
} from '../../kinds/images/registry-names.ts';
import type { StoredImage } from '../../kinds/images/stored-image.ts';
import { names } from '../../kinds/names.ts';
import { almostFullCondition } from '../../kinds/storage/volume-size.ts';
import { undefinedIf } from '../../meta/api-error.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import { namespaceUidOf } from '../admission/stored-images.ts';
import type { Backend } from '../call.ts';
import type { HealthCheck } from '../health.ts';
import { checkPreconditions, isDoneDeleting, markDeleted } from '../objects/object-lifecycle.ts';
import type { Decision } from '../writes/proposal.ts';
import {
  isReplicated,
  type ListedVersion,
  missingCopies,
  redundancyProblem,
  type Survey,
  surplusReplica,
} from './decide-replicas.ts';
import { servedKind } from './image-records.ts';
import { waitForCollection } from './namespace-space.ts';
import { UnreachableRegistryError } from './registry-connection.ts';
import { ensureRegistry, wantedCopies } from './registry-job.ts';
import { hasSeveral, hasSpareNode, keyOfReplica, type Replica, replicasOf } from './registry-replicas.ts';
import { runInReplica } from './registry-script.ts';
import { copyVersion, markReplicated } from './replica-copies.ts';
import { mayBeCollected } from './retention.ts';

interface Version extends ListedVersion {
  namespace: string;
  namespaceUid: string;
  repository: string;
  root: string;
  digest: string;
}

const intervalMs = 5000;
/** How soon the replicas are surveyed again if nothing changes: after a complete repair, and after a failed copy. */
const resurveyMs = { complete: 600_000, failed: 30_000 };
/** A long repair pauses after this time, to notice a replica that has returned or gone. */
const copyingMs = 30_000;

/**
 * Also restores empty links. docker-registry rewrites a link in place when its content is pushed again, so a full disk
 * can leave it empty. A link holds the digest that its directory is named after.
 */
const listManifests = `shopt -s nullglob
cd ${registryFiles.data}/docker/registry/v2/repositories 2>/dev/null || { echo end; exit; }
for link in ./*/{_layers,_manifests/revisions}/sha256/*/link; do
  [ -s "$link" ] || printf sha256:%s "\${link: -69:64}" 1<>"$link" || true
done
printf '%s\\n' ./*/_manifests/revisions/sha256/*/link end`;

export class ReplicaRepair {
  readonly #backend: Backend;
  readonly #loop: Loop;
  #problem: string | undefined;
  #copyProblem: string | undefined;
  /** The state of the cluster that the last survey saw, and the monotonic time until which that survey holds. */
  #surveyed = { state: '', untilMs: 0 };

  constructor(backend: Backend) {
    const { clock, logger } = backend;
    this.#backend = backend;
    const step = (signal: AbortSignal): Promise<number | undefined> => this.#repair(signal);
    this.#loop = new Loop({ name: 'image-replicas', step, intervalMs, clock, logger });
  }

  readonly healthCheck: HealthCheck = {
    name: 'image-registry',
    readinessOnly: true,
    isWarning: true,
    check: async () => this.#problem,
  };

  start(): void {
    if (this.#backend.nodeClient) this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  async #repair(signal: AbortSignal): Promise<number | undefined> {
    const backend = this.#backend;
    const { cache, clock } = backend;
    if (cache.isRestoring) return undefined;
    if (cache.kind(names.StoredImage).size === 0 && replicasOf(cache).length < wantedCopies) {
      this.#problem = undefined;
      return undefined;
    }
    // A new replica is of use only if there is one to copy from.
    if (replicasOf(cache).some(({ task }) => task)) await ensureRegistry(backend, wantedCopies);
    for (const name of replicaNames) await removeUnusedJob(backend, name);
    const state = stateOf(backend);
    if (state === this.#surveyed.state && clock.monotonicMs() < this.#surveyed.untilMs) return undefined;
    const survey = await surveyReplicas(backend, signal);
    signal.throwIfAborted();
    this.#problem = redundancyProblem(survey, this.#copyProblem);
    const surplus = surplusReplica(survey);
    if (surplus && state === stateOf(backend)) return void (await removeReplica(backend, surplus));
    await markClaims(backend, survey, state);
    const outcome = await this.#copyMissing(survey, signal);
    this.#problem = redundancyProblem(survey, this.#copyProblem);
    await markClaims(backend, survey, state);
    if (outcome === 'paused') return 0;
    const isComplete = survey.replicas.every(({ name, task }) => !task || survey.contents.has(name));
    // A copy can make another replica unnecessary, so it leads to one more survey.
    if (outcome !== 'copied' && isComplete)
      this.#surveyed = { state, untilMs: clock.monotonicMs() + resurveyMs[outcome] };
    return undefined;
  }

  /** Adds the new copies to the survey. */
  async #copyMissing(
    survey: Survey<Version>,
    signal: AbortSignal,
  ): Promise<'complete' | 'copied' | 'paused' | 'failed'> {
    const backend = this.#backend;
    const { clock, random, logger } = backend;
    const untilMs = clock.monotonicMs() + copyingMs;
    const missing = shuffled(missingCopies(survey), random);
    this.#copyProblem = undefined;
    for (const { version, replica } of missing)
      try {
        if (clock.monotonicMs() > untilMs) return 'paused';
        const target = { backend, root: version.root, replica, signal };
        await copyVersion(target, version.digest);
        // The garbage collection of a namespace runs concurrently, and may have removed a layer before its manifest came.
        if (mayBeCollected({ ...version, backend })) {
          await waitForCollection({ ...version, backend });
          await copyVersion(target, version.digest);
        }
        survey.contents.get(replica)?.add(version.path);
      } catch (error) {
        signal.throwIfAborted();
        this.#copyProblem = `cannot copy ${version.title}: ${messageOf(error)}`;
        // A new replica accepts connections only some time after its task has started.
        if (error instanceof UnreachableRegistryError) return 'copied';
        logger.warn(
          { replica, problem: this.#copyProblem },
          'cannot copy an image to a replica of the registry',
        );
      }
    if (this.#copyProblem !== undefined) return 'failed';
    return missing.length > 0 ? 'copied' : 'complete';
  }
}

/** Tells drains which claims they may leave behind. A survey that `state` no longer describes can only take that back. */
async function markClaims(backend: Backend, survey: Survey, state: string): Promise<void> {
  const { cache } = backend;
  for (const replica of survey.replicas) {
    const { name } = replica;
    if (!isReplicated(survey, replica)) await markReplicated(backend, name, false);
    else if (state === stateOf(backend) && (await markReplicated(backend, name, true))) {
      // A push may have been recorded just before the write, and found no mark to remove.
      await cache.waitUntilCurrent();
      if (state !== stateOf(backend)) await markReplicated(backend, name, false);
    }
  }
}

/** Returns a text that changes whenever a survey could have another result. */
function stateOf({ cache }: Backend): string {
  const replicas = replicasOf(cache);
  const images = [...cache.kind(names.StoredImage).list()];
  return JSON.stringify([
    replicas.map(({ claim, node, state, task }) => [
      claim.metadata.uid,
      claim.metadata.deletionTimestamp,
      node,
      state,
      task?.metadata.uid,
      isConditionTrue(claim.status.conditions, almostFullCondition),
    ]),
    [images.length, images.reduce((newest, { revision }) => Math.max(newest, revision), 0)],
    [hasSpareNode(cache, replicas), hasSeveral(cache, 'node')],
  ]);
}

async function surveyReplicas(backend: Backend, signal: AbortSignal): Promise<Survey<Version>> {
  const { cache } = backend;
  await cache.waitUntilCurrent();
  // Read the versions first. A version is listed only after a replica has it, so the survey cannot miss it there.
  const versions = [...cache.kind(names.StoredImage).list()].flatMap((image) =>
    versionsIn(backend, image.parse<StoredImage>()),
  );
  const replicas = replicasOf(cache);
  const contents = new Map<string, Set<string>>();
  const list = async (replica: Replica): Promise<void> => {
    const { output } = await runInReplica(backend, replica, { script: listManifests, args: [], signal });
    const paths = output.split('\n').map((line) => line.replace(/\/link$/, ''));
    if (paths.includes('end')) contents.set(replica.name, new Set(paths));
  };
  await Promise.allSettled(replicas.map(list));
  return {
    versions,
    replicas,
    contents,
    hasSpareNode: hasSpareNode(cache, replicas),
    hasSeveralNodes: hasSeveral(cache, 'node'),
  };
}

function versionsIn({ cache }: Backend, { metadata, repository, versions }: StoredImage): Version[] {
  const { namespace = '', name } = metadata;
  const namespaceUid = namespaceUidOf(cache, namespace);
  if (namespaceUid === undefined) return [];
  return versions.map(({ digest, tags: [tag] = [] }) => ({
    namespace,
    namespaceUid,
    repository,
    digest,
    root: `${registryRoot}/${storageName(namespaceUid, name)}`,
    path: revisionPath(namespaceUid, name, digest),
    title: `${namespace}/${imageNameOf(repository)}${tag ? `:${tag}` : `@${digest.slice(0, 19)}`}`,
  }));
}

/**
 * Takes two steps of the loop. The deleted claim first stops new pushes to the replica, while its task keeps the data.
 * The job goes only after another survey, which includes the pushes that were under way.
 */
async function removeReplica(backend: Backend, { name, claim }: Replica): Promise<void> {
  if (claim.metadata.deletionTimestamp) return deleteObject(backend, names.Job, name);
  backend.logger.info(
    { replica: name },
    'removing a replica of the image registry, whose images other replicas have',
  );
  await deleteObject(backend, names.PersistentVolumeClaim, name);
}

/** A claim that no task uses disappears at once, and leaves its job behind. */
async function removeUnusedJob(backend: Backend, name: string): Promise<void> {
  const { cache } = backend;
  if (!cache.kind(names.PersistentVolumeClaim).get(keyOfReplica(name)))
    await deleteObject(backend, names.Job, name);
}

async function deleteObject(
  backend: Backend,
  of: typeof names.Job | typeof names.PersistentVolumeClaim,
  name: string,
): Promise<void> {
  const { kind } = servedKind(backend, of);
  const uid = backend.cache.kind(kind).get(keyOfReplica(name))?.parse().metadata.uid;
  if (uid === undefined) return;
  const decide: Decision = (current) => {
    const old = current.parse();
    checkPreconditions(kind, old, { uid });
    const next = markDeleted(kind, old, {}, backend.clock.now());
    return isDoneDeleting(next) ? { type: 'remove', old } : { type: 'put', object: next };
  };
  await backend.objects
    .change(kind, keyOfReplica(name), decide, { dryRun: false })
    .catch(undefinedIf('NotFound', 'Conflict'));
}
