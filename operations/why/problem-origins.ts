/**
 * Examines the first problems of a list in full, and merges those that have one origin. The objects' status alone
 * cannot show that two crashing jobs share a wrong Secret.
 */
import { builtinResources } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { groupBy } from '../../lib/group-by.ts';
import { workloadOf } from './causes/remedies.ts';
import { tracerOf } from './causes/trace.ts';
import { conclude } from './conclusion.ts';
import { idKey, idOf, type ObjectId, type Problem, type Remedy } from './diagnosis.ts';
import { Investigation } from './investigation.ts';
import { typeOf } from './object-graph.ts';
import { refineCause } from './refine-cause.ts';

interface Origin extends Pick<Problem, 'origin' | 'cause' | 'causeReason' | 'certainty'> {
  /** The workload or other object at the end of the chain. */
  root: ObjectId;
  fix: Remedy | undefined;
}

/** By the `idKey` of each problem's object. */
export type Origins = ReadonlyMap<string, Origin>;

/** Each one costs several requests, and the list must stay fast when everything is broken. */
const maxExamined = 12;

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
    for (const { object } of own) {
      const origin = await investigation.optional('the cause', originOf(object, investigation));
      if (origin) origins.set(idKey(object), origin);
    }
  };
  await Promise.all([...groupBy(examinedProblems(problems), ({ object }) => object.namespace!)].map(examine));
  return origins;
}

async function originOf(id: ObjectId, investigation: Investigation): Promise<Origin | undefined> {
  const kind = builtinResources.find((each) => typeOf(each) === typeOf(id));
  const trace = await investigation.evaluate((graph) => {
    const object = kind && graph.get(kind, { ...id, metadata: id }, id.name);
    const trace = object && tracerOf(graph)(object);
    const cause = trace && refineCause(trace, [], graph);
    return cause && { ...trace, cause, root: idOf(workloadOf(trace.chain.at(-1)!, graph)) };
  });
  if (!trace) return undefined;
  const { origin, message, certainty, fix } = await conclude(trace, investigation);
  return {
    origin,
    cause: investigation.safe(message),
    causeReason: trace.cause.reason,
    certainty,
    fix,
    root: trace.root,
  };
}

/** Pure. */
export function mergedByOrigin(problems: readonly Problem[], origins: Origins): Problem[] {
  const foundFor = ({ object }: Problem): Origin | undefined => origins.get(idKey(object));
  const groups = groupBy(problems, (problem) => idKey((foundFor(problem) ?? problem).origin));
  return [...groups.values()].map((group) => {
    const main =
      group.find((each) => idKey(foundFor(each)?.root ?? each.object) === idKey(each.object)) ?? group[0]!;
    const others = group
      .filter((each) => each !== main)
      .flatMap(({ object, health, affected }) => [{ object, health }, ...affected]);
    const merged = { ...main, affected: [...main.affected, ...others] };
    const found = foundFor(main);
    if (!found) return merged;
    const { root: _root, fix, ...facts } = found;
    return { ...merged, ...facts, remedies: [...(fix ? [fix] : []), ...main.remedies.slice(-1)] };
  });
}
