/**
 * Merges the rules of several routes into HAProxy's path maps. HAProxy looks up a request's host and path in
 * these maps to decide how to handle the request. Pure functions.
 *
 * Rules are ordered by Gateway API precedence. The criteria, in order, are: exact path, longest prefix,
 * method match, most header matches, most query parameter matches, the route that listed the host name first,
 * route name, and rule order.
 *
 * Each map entry points to the first rule that may match. If a request does not meet that rule's other
 * conditions, the request falls through to the next rule.
 */
import { addToGroup } from '../../../lib/group-by.ts';
import { byAge } from '../../toolkit/by-age.ts';
import { type Plan, planName } from '../ingress/plans.ts';
import { asPrefix } from '../ingress/request-path.ts';
import { ruleName } from '../ingress/routes.ts';
import type { Route } from './cluster-state.ts';
import type { ListenerPort, Match, Rule } from './rules.ts';

export interface MatchCandidate {
  route: Route;
  rule: Rule;
  match: Match;
  /**
   * The position of this match in its route, as in `spec.rules[rule].matches[match]`. If two matches of one
   * route fit a request equally well, the earlier one wins.
   */
  at: readonly [rule: number, match: number];
  listenerPort: ListenerPort;
  /**
   * The time at which the route first listed the host name. If two routes match a request equally well, the
   * route that listed the host name first wins.
   */
  claimedMs: number;
}

export interface PathMaps {
  exact: Map<string, string>;
  prefixes: Map<string, string>;
  rules: Map<string, string>;
  plans: Map<string, Plan>;
}

/**
 * Where HAProxy sends the requests for one URL path. There are two cases:
 * - The route rule only forwards to one backend. `name` is that HAProxy backend, and `rule` identifies the
 *   route rule in logs and metrics.
 * - The route rule has header matches, weights, redirects or the like. `name` then identifies a plan, which
 *   is a stored description of how to handle the request (see ../ingress/plans.ts). `rule` is unset, because
 *   the plan includes it.
 */
interface Target {
  name: string;
  rule?: string;
}

/**
 * Adds the path rules of one virtual host to HAProxy's path maps. Every added key starts with `site`, which
 * identifies the virtual host.
 */
export function addPathEntries(site: string, candidates: readonly MatchCandidate[], places: PathMaps): void {
  const [exactMatches, prefixMatches] = [
    new Map<string, MatchCandidate[]>(),
    new Map<string, MatchCandidate[]>(),
  ];
  for (const candidate of candidates) {
    const { path, isExact } = candidate.match;
    const [group, place] = isExact ? [exactMatches, path] : [prefixMatches, asPrefix(path)];
    addToGroup(group, place, candidate);
  }
  const targets = new Map<string, Target>();
  const beyond = (path: string): Target | undefined => {
    for (let rest = path; rest !== ''; rest = parentOf(rest)) {
      const target = targets.get(rest);
      if (target !== undefined) return target;
    }
    return undefined;
  };
  for (const place of [...prefixMatches.keys()].sort((left, right) => left.length - right.length)) {
    const target = chain(site, prefixMatches.get(place) ?? [], { next: beyond(place), places });
    targets.set(place, target);
    places.prefixes.set(`${site}${place}`, target.name);
    if (target.rule) places.rules.set(`${site}${place}`, target.rule);
  }
  for (const [path, group] of exactMatches) {
    const target = chain(site, group, { next: beyond(asPrefix(path)), places });
    places.exact.set(`${site}${path}`, target.name);
    if (target.rule) places.rules.set(`=${site}${path}`, target.rule);
  }
}

/** Returns `/a/` for `/a/b/`, and an empty string for `/`. */
function parentOf(prefix: string): string {
  return prefix.length > 1 ? prefix.slice(0, prefix.lastIndexOf('/', prefix.length - 2) + 1) : '';
}

/**
 * Links the route matches for one path into a chain, in order of precedence. A request that fails one match's
 * conditions falls through to the next match. The chain ends at the first match that has no conditions,
 * because that match accepts every request.
 */
function chain(
  site: string,
  group: readonly MatchCandidate[],
  { next, places }: { next: Target | undefined; places: PathMaps },
): Target {
  const sorted = [...group].sort(byPrecedence);
  const last = sorted.findIndex(({ match }) => Object.keys(match.when).length === 0);
  let target = last < 0 ? next : undefined;
  for (const candidate of sorted.slice(0, last < 0 ? sorted.length : last + 1).reverse())
    target = targetOf(site, candidate, { next: target, places });
  return target ?? { name: '' };
}

function byPrecedence(left: MatchCandidate, right: MatchCandidate): number {
  const rankOf = ({ match: { when } }: MatchCandidate): number[] => [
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

/**
 * Returns where HAProxy sends the requests that match a route rule. If the rule only forwards to one backend,
 * the result is that backend. Otherwise the result is a new "plan", which tells the proxy the rule's
 * conditions, weights and filters.
 */
function targetOf(
  site: string,
  { route, rule, match, at, listenerPort }: MatchCandidate,
  { next, places }: { next: Target | undefined; places: PathMaps },
): Target {
  const plan = rule.plan(match, listenerPort);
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
