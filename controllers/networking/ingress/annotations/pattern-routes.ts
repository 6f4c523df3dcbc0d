/**
 * Routes the hosts that have regular expression paths. As in ingress-nginx, the longest path that matches
 * wins. The patterns and prefixes of such a host therefore become one chain of plans, in which each plan falls
 * back to the next shorter path. Pure functions.
 */
import type { PathProgram } from '../../../../api/kinds/networking/nginx/path-pattern.ts';
import { sha256Hex } from '../../../../lib/sha256.ts';
import { type Plan, planName } from '../plans.ts';
import { fallback, forbidden } from '../routes.ts';

export interface PatternRule {
  site: string;
  /** The regular expression as written. */
  path: string;
  program: PathProgram;
  plan: Plan;
}

export interface RouteTables {
  exact: Map<string, string>;
  prefixes: Map<string, string>;
  rules: Map<string, string>;
  plans: Map<string, Plan>;
}

/** Returns a plan name that is short and stays the same for a route. */
export const planNameFor = (route: string): string => planName(sha256Hex(route, 32));

interface Link {
  name: string;
  length: number;
  plan: Plan;
}

/** Adds the pattern rules to the tables, which must already have all other rules. */
export function addPatternRoutes(patterns: readonly PatternRule[], tables: RouteTables): void {
  const chains = new Map<string, Link[]>(patterns.map(({ site }) => [site, []]));
  for (const { site, path, program, plan } of patterns) {
    const name = planNameFor(`pattern ${site}${path}`);
    chains.get(site)?.push({ name, length: path.length, plan: { ...plan, when: { pattern: program } } });
  }
  // Leave a denied prefix out of the chain, so that it keeps its 403 and no pattern can serve a path below it.
  const chained = [...tables.prefixes].filter(
    ([place, target]) => chains.has(siteOf(place)) && target !== forbidden,
  );
  for (const [place, target] of chained) chains.get(siteOf(place))?.push(prefixLink(place, target, tables));
  const heads = new Map([...chains].map(([site, links]) => [site, addChain(links, tables)]));
  const roots = [...chains.keys()].map((site) => `${site}/`).filter((place) => !tables.prefixes.has(place));
  for (const place of [...chained.map(([place]) => place), ...roots]) {
    tables.prefixes.set(place, heads.get(siteOf(place)) ?? forbidden);
    tables.rules.delete(place);
  }
}

const siteOf = (place: string): string => place.slice(0, place.indexOf('/'));

function prefixLink(place: string, target: string, { plans, rules }: RouteTables): Link {
  const prefix = place.slice(place.indexOf('/'));
  const plan = plans.get(target) ?? { rule: rules.get(place), shares: [{ backend: target, weight: 1 }] };
  // The final slash does not count, so the prefix `/` comes after every pattern.
  return {
    name: planNameFor(`prefix ${place}`),
    length: prefix.length - 1,
    plan: { ...plan, when: { prefix } },
  };
}

/**
 * Adds the plans, and returns the name of the first. The last plan is added first, so that a running proxy
 * never has a plan whose fallback is missing.
 */
function addChain(links: Link[], { exact, rules, plans }: RouteTables): string | undefined {
  let next = { otherwise: exact.get(fallback), otherRule: rules.get(`=${fallback}`) };
  for (const { name, plan } of links.sort(byPrecedence).reverse()) {
    plans.set(name, { ...plan, ...next });
    next = { otherwise: name, otherRule: undefined };
  }
  return next.otherwise;
}

/** Between paths of equal length, a protected one wins, so that a public rule cannot shadow it. */
function byPrecedence(left: Link, right: Link): number {
  const rankOf = ({ plan }: Link): number => (plan.isProtected ? 0 : plan.when?.prefix ? 1 : 2);
  return right.length - left.length || rankOf(left) - rankOf(right);
}
