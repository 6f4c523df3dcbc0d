/** Combines the collections that a view needs, and limits how often the view is computed. */

import {
  catchError,
  combineLatest,
  combineLatestWith,
  concat,
  defer,
  distinctUntilChanged,
  ignoreElements,
  map,
  type Observable,
  type OperatorFunction,
  of,
  repeat,
  startWith,
  switchMap,
  throttle,
} from 'rxjs';
import { memberKinds, needsOnlyMetadata, optionalKindsOf } from '../../../api/kinds/health/applications.ts';
import { customKindsOf } from '../../../api/kinds/health/custom-members.ts';
import type { ControllersStatus } from '../../../api/kinds/health/evidence.ts';
import {
  type Health,
  healthOf,
  type Related,
  relatedIn,
  relatedKindsOf,
} from '../../../api/kinds/health/health.ts';
import { isKind, type ServedKinds } from '../../../api/kinds/health/related.ts';
import { Node, Task } from '../../../api/kinds/resources.ts';
import { taskHealth } from '../../../api/kinds/tasks/task-health.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { type AnyObject, controllerOf } from '../../../api/meta/object-meta.ts';
import type { Clock } from '../../../lib/clock.ts';
import { sameJson } from '../../../lib/json.ts';
import { NextDeadline } from '../../../lib/next-deadline.ts';
import { after } from '../../../operations/watch/streams.ts';
import { withoutProgramText } from '../../../operations/why/redaction.ts';
import { runTypes, typeOf } from '../../protocol/kinds.ts';
import type { Collection, CollectionQuery } from './collection.ts';
import type { Surroundings } from './columns.ts';
import { watchCustomMembers } from './custom-resources.ts';
import { recheckMs } from './list-permissions.ts';
import type { ViewContext } from './view-context.ts';

type Scope = Omit<CollectionQuery, 'resource'>;

export interface Sources extends ControllersStatus {
  readable: Collection[];
  /** The error for each type that the viewer may not list, or that the cluster does not serve. */
  refused: Map<string, ApiError>;
  served?: ServedKinds | undefined;
}

export function watchType(
  { viewer, collections }: ViewContext,
  type: string,
  scope: Scope,
): Observable<Collection> {
  return defer(() => viewer.kinds.resourceOf(type)).pipe(
    switchMap((resource) => collections.watch(viewer, { ...scope, resource })),
  );
}

/** Watches those of the types that the viewer may list, and keeps trying the others. */
export function watchTypes(
  context: ViewContext,
  types: readonly string[],
  scope: Scope,
): Observable<Sources> {
  const refusal = (error: unknown): Observable<ApiError> => {
    if (!hasReason(error, 'Forbidden', 'NotFound')) throw error;
    return concat(of(error), after(context.clock, recheckMs).pipe(ignoreElements()));
  };
  const each = types.map((type) => watchType(context, type, scope).pipe(catchError(refusal), repeat()));
  return (each.length === 0 ? of([]) : combineLatest(each)).pipe(
    map((results) => ({
      readable: results.flatMap((result) => (result instanceof ApiError ? [] : result)),
      refused: new Map(
        results.flatMap((result, at) => (result instanceof ApiError ? [[types[at]!, result] as const] : [])),
      ),
    })),
  );
}

/** Watches the objects on which the health and the columns of the types depend. */
export function watchRelated(
  context: ViewContext,
  types: readonly string[],
  namespace: string | undefined,
): Observable<Sources> {
  const runs = types.flatMap((type) => runTypes.get(type) ?? []);
  return defer(() =>
    Promise.all([...types, ...runs].map((type) => context.viewer.kinds.resourceOf(type))),
  ).pipe(
    switchMap((resources) =>
      watchTypes(context, [...new Set([...runs, ...resources.flatMap(relatedKindsOf).map(typeOf)])], {
        namespace,
      }),
    ),
    combineLatestWith(watchOptional(context, types, namespace), watchControllers(context)),
    map(([{ readable, refused }, optional, controllers]) => ({
      readable: [...readable, ...optional.readable],
      served: optional.served,
      refused,
      ...controllers,
    })),
  );
}

/** Watches the further kinds that the applications have, if `types` includes applications. */
function watchOptional(
  context: ViewContext,
  types: readonly string[],
  namespace: string | undefined,
): Observable<Pick<Sources, 'readable' | 'served'>> {
  if (!types.includes('applications')) return of({ readable: [] });
  return watchTypes(context, ['applications'], { namespace }).pipe(
    map(({ readable }) => objectsOf(readable)),
    map((all) => ({
      kinds: [...new Set(all.flatMap(optionalKindsOf))].filter((kind) => !memberKinds.includes(kind)),
      custom: [...new Set(all.flatMap(customKindsOf))],
    })),
    distinctUntilChanged((before, now) => sameJson(before, now)),
    switchMap(({ kinds, custom }) =>
      combineLatest([
        watchCustomMembers(context, custom, namespace),
        watchTypes(context, kinds.filter(needsOnlyMetadata).map(typeOf), { namespace, metadataOnly: true }),
        watchTypes(context, kinds.filter((kind) => !needsOnlyMetadata(kind)).map(typeOf), { namespace }),
      ]),
    ),
    map((all) => ({ served: all[0].served, readable: all.flatMap(({ readable }) => readable) })),
  );
}

export function watchControllers({ collections, viewer }: ViewContext): Observable<ControllersStatus> {
  return collections.controllers.watch(viewer.client);
}

export function objectsOf(collections: readonly Collection[]): AnyObject[] {
  return collections.flatMap(({ items }) => Array.from(items.values(), ({ object }) => object));
}

/** Returns the namespaces that any collection omits. A view omits them everywhere, or objects would seem missing. */
export function omittedNamespaces(collections: readonly Collection[]): string[] {
  return [...new Set(collections.flatMap(({ omitted }) => omitted))].sort();
}

/** Returns lookups of related objects. Their indexes are built lazily, because an empty list needs none. */
export function surroundingsOf(
  { readable, refused, served, controllersDownSince }: Sources,
  nowMs: number,
): Surroundings {
  const types = new Set(readable.map(({ resource }) => typeOf(resource)));
  let related: Related | undefined;
  let runs: Map<string | undefined, AnyObject[]> | undefined;
  const createdMs = ({ metadata }: AnyObject): number => Date.parse(metadata.creationTimestamp ?? '');
  return {
    healthOf(object) {
      if (!controllersDownSince && isKind(object, Task)) return cachedTaskHealth(object, nowMs);
      if (!controllersDownSince && isKind(object, Node)) return cachedNodeHealth(object);
      // Ignore related objects if the viewer may not list all their kinds. Hidden objects would count as missing.
      const isComplete = !relatedKindsOf(object).some((kind) => refused.has(typeOf(kind)));
      const health = healthOf(
        object,
        isComplete
          ? (related ??= {
              ...relatedIn(objectsOf(readable), nowMs),
              controllersDownSince,
              hasRead: (kind) => types.has(typeOf(kind)),
              servedKinds: () => served,
            })
          : { nowMs, controllersDownSince },
      );
      return health && redacted(health);
    },
    lastRunOf({ metadata }) {
      runs ??= Map.groupBy(objectsOf(readable), (run) => controllerOf(run)?.uid);
      return runs.get(metadata.uid)?.reduce((last, run) => (createdMs(run) < createdMs(last) ? last : run));
    },
  };
}

function redacted(health: Health): Health {
  return { ...health, message: withoutProgramText(health.message) };
}

const taskHealths = new WeakMap<Task, { health: Health; untilMs: number }>();

/** Caches each task's health, because every change recomputes a list in which few tasks have changed. */
function cachedTaskHealth(task: Task, nowMs: number): Health {
  const known = taskHealths.get(task);
  if (known && nowMs < known.untilMs) return known.health;
  const deadline = new NextDeadline(nowMs);
  const health = redacted(taskHealth(task, deadline));
  taskHealths.set(task, { health, untilMs: deadline.ms ?? Number.POSITIVE_INFINITY });
  return health;
}

const nodeHealths = new WeakMap<Node, Health | undefined>();

/** Caches each node's health without expiry, because it depends neither on the time nor on other objects. */
function cachedNodeHealth(node: Node): Health | undefined {
  if (!nodeHealths.has(node)) {
    const health = healthOf(node);
    nodeHealths.set(node, health && redacted(health));
  }
  return nodeHealths.get(node);
}

const pauseMs = { least: 100, most: 500 };
/** How often to recompute without a change. Health also depends on time, for example when a grace period ends. */
const tickMs = 5000;

/** Computes a result at once, and again after changes. The slower `compute` is, the longer changes are batched. */
export function computed<T, Result>(
  clock: Clock,
  compute: (input: T) => Result,
): OperatorFunction<T, Result> {
  return (inputs) => {
    let costMs = 0;
    const pause = () => after(clock, Math.min(pauseMs.most, Math.max(pauseMs.least, 5 * costMs)));
    return combineLatest([inputs, after(clock, tickMs).pipe(repeat(), startWith(undefined))]).pipe(
      throttle(pause, { leading: true, trailing: true }),
      map(([input]) => {
        const startMs = clock.monotonicMs();
        const result = compute(input);
        costMs = clock.monotonicMs() - startMs;
        return result;
      }),
    );
  };
}
