/**
 * Rules of several routes as places in the proxies' maps, by the precedence that the Gateway API has for them: the whole path, then
 * the longest beginning, a method, more headers, more parameters, the older claim to the host, the route's name, and the first rule. Pure.
 *
 * A place leads to the first rule that may fit; one with conditions leads to the next.
 */
import { byAge } from '../by-age.ts';
import { type Plan, planName } from '../ingress/plans.ts';
import { asPrefix } from '../ingress/request-path.ts';
import { ruleName } from '../ingress/routes.ts';
import type { Entrance, Match, Rule } from './rules.ts';
import type { Route } from './world.ts';

export interface Candidate {
  route: Route;
  rule: Rule;
  match: Match;
  /** Where it stands in its route. */
  at: readonly [rule: number, match: number];
  entrance: Entrance;
  /** Since when the route has asked for the host. */
  claimedMs: number;
}

export interface Places {
  exact: Map<string, string>;
  prefixes: Map<string, string>;
  rules: Map<string, string>;
  plans: Map<string, Plan>;
}

/** A plan, or a backend and the rule that leads there. */
interface Target {
  name: string;
  rule?: string;
}

/** `site`: what the maps know the host by. */
export function addPlaces(site: string, candidates: readonly Candidate[], places: Places): void {
  const [whole, beginnings] = [new Map<string, Candidate[]>(), new Map<string, Candidate[]>()];
  for (const candidate of candidates) {
    const { path, isExact } = candidate.match;
    const [group, place] = isExact ? [whole, path] : [beginnings, asPrefix(path)];
    group.set(place, [...(group.get(place) ?? []), candidate]);
  }
  const targets = new Map<string, Target>();
  const beyond = (path: string): Target | undefined => {
    for (let rest = path; rest !== ''; rest = rest.replace(/[^/]*\/$/, '')) {
      const target = targets.get(rest);
      if (target !== undefined) return target;
    }
    return undefined;
  };
  for (const place of [...beginnings.keys()].sort((left, right) => left.length - right.length)) {
    const target = chain(site, beginnings.get(place) ?? [], { next: beyond(place), places });
    targets.set(place, target);
    places.prefixes.set(`${site}${place}`, target.name);
    if (target.rule) places.rules.set(`${site}${place}`, target.rule);
  }
  for (const [path, group] of whole) {
    const target = chain(site, group, { next: beyond(asPrefix(path)), places });
    places.exact.set(`${site}${path}`, target.name);
    if (target.rule) places.rules.set(`=${site}${path}`, target.rule);
  }
}

/** The first that is for every request ends it. */
function chain(
  site: string,
  group: readonly Candidate[],
  { next, places }: { next: Target | undefined; places: Places },
): Target {
  const sorted = [...group].sort(byPrecedence);
  const last = sorted.findIndex(({ match }) => Object.keys(match.when).length === 0);
  let target = last < 0 ? next : undefined;
  for (const candidate of sorted.slice(0, last < 0 ? sorted.length : last + 1).reverse())
    target = targetOf(site, candidate, { next: target, places });
  return target ?? { name: '' };
}

function byPrecedence(left: Candidate, right: Candidate): number {
  const rankOf = ({ match: { when } }: Candidate): number[] => [
    when.method === undefined ? 0 : 1,
    when.headers?.length ?? 0,
    when.query?.length ?? 0,
  ];
  const [a, b] = [rankOf(left), rankOf(right)];
  const difference = a.map((value, index) => (b[index] ?? 0) - value).find((value) => value !== 0);
  if (difference !== undefined) return difference;
  if (left.route.object !== right.route.object)
    return left.claimedMs - right.claimedMs || byAge(left.route.object, right.route.object);
  return left.at[0] - right.at[0] || left.at[1] - right.at[1];
}

/** The name of the backend alone, where nothing else is said. */
function targetOf(
  site: string,
  { route, rule, match, at, entrance }: Candidate,
  { next, places }: { next: Target | undefined; places: Places },
): Target {
  const plan = rule.plan(match, entrance);
  const called = ruleName(route.kind, route.object, rule.name ?? String(at[0]));
  const [only, ...others] = plan.shares;
  const isPlain = Object.keys(plan).length === 1 && others.length === 0;
  if (isPlain && only && only.weight > 0 && Object.keys(only).length === 2)
    return { name: only.backend, rule: called };
  const { namespace, name } = route.object.metadata;
  const id = planName([site, route.kind, namespace, name, ...at].join(':'));
  places.plans.set(id, {
    ...plan,
    rule: called,
    ...(next ? { otherwise: next.name } : {}),
    ...(next?.rule ? { otherRule: next.rule } : {}),
  });
  return { name: id };
}
