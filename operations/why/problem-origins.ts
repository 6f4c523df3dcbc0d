/**
 * Examines the first problems of a list as it would one object, and merges those that have one origin. The objects' status alone
 * cannot show that two crashing jobs share a wrong Secret.
 */
import { builtinResources } from '../../api/kinds/resources.ts';
import type { Health } from '../../api/meta/health.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { Remedies, workloadOf } from './causes/remedies.ts';
import { tracerOf } from './causes/trace.ts';
import { conclude, withMeasuredFailure } from './conclusion.ts';
import { idKey, idOf, type ObjectId, type Problem, type Remedy } from './diagnosis.ts';
import { Investigation } from './investigation.ts';
import { typeOf } from './object-graph.ts';
import { refineCause } from './refine-cause.ts';

interface Origin extends Pick<Problem, 'origin' | 'cause' | 'causeReason' | 'certainty'> {
  /** The workload or other object at the end of the chain. */
  root: ObjectId;
  fix: Remedy | undefined;
  /** Set if a measurement contradicts the object's healthy status. */
  measuredHealth: Health | undefined;
}

/** By the `idKey` of each problem's object. */
export type Origins = ReadonlyMap<string, Origin>;

/** Each one costs several requests, and the list must stay fast when everything is broken. */
const maxExamined = 12;
const maxMeasured = 4;

export function examinedProblems(problems: readonly Problem[]): Problem[] {
  return problems
    .filter(({ object, health }) => object.namespace !== undefined && health.state !== 'Failed')
    .slice(0, maxExamined);
}

/** Leaves out the problems that cannot be examined. Never throws. */
export async function readOrigins(
  problems: readonly Problem[],
  source: { client: Client; clock: Clock },
): Promise<Origins> {
  const origins = new Map<string, Origin>();
  const examine = async ([namespace, own]: [string, Problem[]]): Promise<void> => {
    const investigation = new Investigation({ ...source, namespace });
    await Promise.all(
      own.map(async ({ object }) => {
        const origin = await investigation.optional('the cause', originOf(object, investigation));
        if (origin) origins.set(idKey(object), origin);
      }),
    );
  };
  await Promise.all(
    [...Map.groupBy(examinedProblems(problems), ({ object }) => object.namespace!)].map(examine),
  );
  return origins;
}

/** Returns the routes whose status is healthy, but whose requests are observed to fail. Never throws. */
export async function readHiddenProblems(
  routes: readonly KubeObject[],
  source: { client: Client; clock: Clock },
): Promise<Problem[]> {
  const examine = async (route: KubeObject): Promise<Problem[]> => {
    const investigation = new Investigation({ ...source, namespace: route.metadata.namespace! });
    const object = idOf(route);
    const found = await investigation.optional('the cause', originOf(object, investigation));
    if (!found?.measuredHealth) return [];
    const { root: _root, fix, measuredHealth: health, ...facts } = found;
    const details = await investigation.evaluate((graph) =>
      new Remedies(route, graph).run('Show the evidence', 'why'),
    );
    return [{ object, health, ...facts, affected: [], remedies: [...(fix ? [fix] : []), details] }];
  };
  return (await Promise.all(routes.slice(0, maxMeasured).map(examine))).flat();
}

async function originOf(id: ObjectId, investigation: Investigation): Promise<Origin | undefined> {
  const kind = builtinResources.find((each) => typeOf(each) === typeOf(id));
  const trace = await investigation.evaluate((graph) => {
    const object = kind && graph.get(kind, { ...id, metadata: id }, id.name);
    if (!object) return undefined;
    const trace = tracerOf(graph)(object);
    const root = idOf(workloadOf(trace.chain.at(-1)!, graph));
    return { ...trace, cause: refineCause(trace, [], graph), root, health: graph.health(object) };
  });
  if (!trace) return undefined;
  const { cause, fix } = await conclude(trace, investigation);
  if (!cause) return undefined;
  const health = withMeasuredFailure(trace.health, cause, investigation.safe);
  return {
    origin: cause.origin,
    cause: cause.message,
    causeReason: cause.failure.cause.reason,
    certainty: cause.certainty,
    fix,
    root: trace.root,
    measuredHealth: health === trace.health ? undefined : health,
  };
}

/** Pure. */
export function mergedByOrigin(problems: readonly Problem[], origins: Origins): Problem[] {
  const foundFor = ({ object }: Problem): Origin | undefined => origins.get(idKey(object));
  const groups = Map.groupBy(problems, (problem) => idKey((foundFor(problem) ?? problem).origin));
  return [...groups.values()].map((group) => {
    const main =
      group.find((each) => idKey(foundFor(each)?.root ?? each.object) === idKey(each.object)) ?? group[0]!;
    const others = group
      .filter((each) => each !== main)
      .flatMap(({ object, health, affected }) => [{ object, health }, ...affected]);
    const merged = { ...main, affected: [...main.affected, ...others] };
    const found = foundFor(main);
    if (!found) return merged;
    const { root: _root, measuredHealth: _health, fix, ...facts } = found;
    return { ...merged, ...facts, remedies: [...(fix ? [fix] : []), ...main.remedies.slice(-1)] };
  });
}
