/** Lists what is wrong in a cluster or a namespace, grouped by root cause. */

import { type ControllersStatus, controllersDown } from '../../api/kinds/health/evidence.ts';
import { isKind } from '../../api/kinds/health/related.ts';
import { names, traitsOf } from '../../api/kinds/names.ts';
import {
  Application,
  Backfill,
  BackupTarget,
  Deployment,
  Gateway,
  HorizontalPodAutoscaler,
  Ingress,
  Job,
  MemberCluster,
  Namespace,
  Node,
  NodeHealthCheck,
  NodeMaintenance,
  NodePool,
  PersistentVolume,
  PersistentVolumeClaim,
  Probe,
  Queue,
  Reservation,
  Service,
  StorageClass,
  Task,
  VolumeBackupSchedule,
  VolumeMove,
  VolumeRestore,
  Workflow,
} from '../../api/kinds/resources.ts';
import { resourcesWith, scheduleKinds } from '../../api/kinds/resources-by-trait.ts';
import { isRoute } from '../../api/kinds/traits.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import { type Health, isProblem, worstFirst } from '../../api/meta/health.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { type ApiResource, Discovery } from '../objects/discovery.ts';
import { readControllersStatus } from '../objects/health-reader.ts';
import { returnsToEarlierState } from './advice-guard.ts';
import { Remedies, workloadOf } from './causes/remedies.ts';
import { tracerOf } from './causes/trace.ts';
import { idOf, type Problem } from './diagnosis.ts';
import { readExpiryWarnings } from './expiring-credentials.ts';
import { type Kind, ObjectGraph, typeOf } from './object-graph.ts';
import { mergedByOrigin, readHiddenProblems, readOrigins } from './problem-origins.ts';
import { ObjectReader } from './read-objects.ts';
import { safeLine } from './redaction.ts';

export type { Problem };

/** The kinds that `findProblems` needs, in the order in which a bare name is looked up. */
export const problemKinds: readonly Kind[] = [
  ...resourcesWith(({ workload }) => workload),
  Task,
  ...scheduleKinds,
  Workflow,
  Backfill,
  Ingress,
  ...resourcesWith(isRoute),
  Gateway,
  Service,
  PersistentVolumeClaim,
  Node,
  NodePool,
  NodeMaintenance,
  NodeHealthCheck,
  Queue,
  Reservation,
  HorizontalPodAutoscaler,
  Probe,
  PersistentVolume,
  StorageClass,
  BackupTarget,
  MemberCluster,
  VolumeBackupSchedule,
  VolumeMove,
  VolumeRestore,
  Application,
];

/** The kinds whose failed runs are not listed. They report the failure themselves, unless a later run has succeeded. */
const runOwners: readonly Kind[] = [...scheduleKinds, Workflow, Backfill, NodeMaintenance];
const forgetFailuresMs = 24 * 3600_000;
/** For the jobs of `gantry run`, whose user has seen the exit code. */
const forgetOneOffMs = 600_000;

/** Returns the problems, worst first. `unreadable` names the kinds of `problemKinds` that `objects` lacks. Pure. */
export function findProblems(
  objects: Iterable<KubeObject>,
  nowMs: number,
  unreadable: readonly Kind[] = [],
): Problem[] {
  const all = [...objects];
  const kinds = problemKinds.filter((kind) => !unreadable.some((each) => typeOf(each) === typeOf(kind)));
  const graph = new ObjectGraph(all, { nowMs, kinds });
  const trace = tracerOf(graph);
  const healthOf = (object: KubeObject): Health => graph.health(object)!;
  const rootOf = (object: KubeObject): KubeObject =>
    trace(object)
      .chain.map((each) => workloadOf(each, graph))
      // An object that was stopped on purpose counts as a problem only if other objects need it.
      .findLast(
        (each) =>
          isProblem(graph.health(each)) || (graph.health(each)?.state === 'Suspended' && trace(each).cause),
      ) ?? object;
  const unhealthy = all
    .filter((object) => isListed(object, graph, nowMs))
    .sort((left, right) => worstFirst(healthOf(left), healthOf(right)));
  return [...Map.groupBy(unhealthy, rootOf)].map(([root, members]): Problem => {
    const { cause, context } = trace(root);
    const { reason, message, fix, isSymptom } = cause!;
    const isSuspected = members.some((each) => trace(each).isSuspected);
    return {
      object: idOf(root),
      health: healthOf(root),
      cause: safeLine(context ? `${context}: ${message}` : message),
      causeReason: reason,
      certainty: isSymptom ? undefined : isSuspected ? 'Suspected' : 'Known',
      origin: idOf(root),
      affected: members
        .filter((each) => each !== root)
        .map((each) => ({ object: idOf(each), health: healthOf(each) })),
      remedies: [
        ...(fix && !returnsToEarlierState(fix) ? [fix] : []),
        new Remedies(root, graph).run('Show the evidence', 'why'),
      ],
    };
  });
}

function isListed(object: KubeObject, graph: ObjectGraph, nowMs: number): boolean {
  if (workloadOf(object, graph) !== object || graph.ownerOf(object, [Deployment])) return false;
  const health = graph.health(object);
  if (health?.state !== 'Failed' || object.kind === PersistentVolume.kind) return isProblem(health);
  const isOneOff =
    isKind(object, Job) && object.metadata.generateName && object.spec.ttlSecondsAfterFinished !== undefined;
  const isOld = nowMs - Date.parse(health.since ?? '') > (isOneOff ? forgetOneOffMs : forgetFailuresMs);
  return !isOld && !graph.ownerOf(object, runOwners);
}

export interface ProblemsRequest {
  client: Client;
  clock: Clock;
  /** Unset for the whole cluster. */
  namespace?: string | undefined;
  /** The namespace to check instead if the user may not read the whole cluster. */
  ownNamespace?: string | undefined;
}

export interface ProblemList extends ControllersStatus {
  problems: Problem[];
  /** The namespace that was checked. Unset for the whole cluster. */
  namespace?: string | undefined;
  warnings: string[];
}

/** Throws ApiError Forbidden if the user may list neither jobs nor tasks, and NotFound for an unknown namespace. */
export async function listProblems({
  client,
  clock,
  namespace,
  ownNamespace,
}: ProblemsRequest): Promise<ProblemList> {
  const reader = new ObjectReader(client, namespace);
  await reader.read([Job, Task]);
  if (reader.kinds.length === 0) {
    if (namespace === undefined && ownNamespace !== undefined)
      return listProblems({ client, clock, namespace: ownNamespace });
    const place = namespace === undefined ? 'all namespaces' : `namespace ${namespace}`;
    throw new ApiError(
      'Forbidden',
      `listing jobs and tasks in ${place} is forbidden; choose your namespace with -n`,
    );
  }
  if (namespace !== undefined && reader.objects.length === 0) await checkNamespace(client, namespace);
  await reader.read(
    problemKinds.filter(
      (kind) => namespace === undefined || kind.namespaced || kind === Node || kind === StorageClass,
    ),
  );
  const custom = customKinds(await new Discovery(client, clock).all(), namespace);
  for (const kind of custom) await reader.read([kind]);
  const unread = problemKinds.filter((kind) => !reader.kinds.includes(kind));
  const problems = findProblems(reader.objects, clock.now(), unread).filter(
    ({ object, affected }) =>
      namespace === undefined || object.namespace === namespace || affected.length > 0,
  );
  const { controllersDownSince } = await readControllersStatus(client);
  const origins = await readOrigins(problems, { client, clock });
  const routes = reader.objects.filter((each) => isKind(each, Ingress) || isRoute(traitsOf(each)));
  const hidden = problems.length === 0 ? await readHiddenProblems(routes, { client, clock }) : [];
  return {
    problems: mergedByOrigin([...problems, ...hidden], origins),
    namespace,
    controllersDownSince,
    warnings: reader.warnings.concat(
      controllersDownSince ? controllersDown(controllersDownSince).message : [],
      await readExpiryWarnings(client, namespace),
    ),
  };
}

/** Returns each custom kind in its preferred version. Kinds without watch, such as metrics, have no health. */
export function customKinds(served: readonly ApiResource[], namespace: string | undefined): ApiResource[] {
  const builtinGroups = new Set<string>(Object.values(names).map(({ group }) => group));
  const custom = served.filter(
    ({ group, verbs, namespaced }) =>
      !builtinGroups.has(group) && verbs.includes('watch') && (namespaced || namespace === undefined),
  );
  return [...Map.groupBy(custom, ({ plural, group }) => `${plural}.${group}`).values()].map(
    ([preferred]) => preferred!,
  );
}

/** Throws ApiError NotFound for a missing namespace, so that a misspelt name does not look like a healthy namespace. */
async function checkNamespace(client: Client, name: string): Promise<void> {
  await client.get(Namespace, { name }).catch(undefinedIf('Forbidden'));
}
