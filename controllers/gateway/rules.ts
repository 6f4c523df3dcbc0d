/** Rules of HTTPRoutes and GRPCRoutes in one form: which requests, and what is done with them. Pure. */
import type { HeaderModifier, HttpFilter, PathModifier } from '../../api/kinds/gateways/route-filters.ts';
import type { GRPCRoute, HTTPRoute } from '../../api/kinds/resources.ts';
import { sumDurationMs } from '../../lib/duration.ts';
import type {
  Changes,
  Copies,
  Header,
  HeaderChanges,
  NewPath,
  Plan,
  Share,
  Sharing,
} from '../ingress/plans.ts';
import { planText } from '../ingress/proxy/plan-text.ts';
import { canonicalPath, patternPrefixes } from '../ingress/request-path.ts';
import type { Problem } from '../ingress/routes.ts';
import type { Route } from './world.ts';

export interface Match {
  path: string;
  isExact: boolean;
  when: NonNullable<Plan['when']>;
}

/** Where requests come in: redirects without a port or scheme stay there. */
export interface Entrance {
  port: number;
  isTls: boolean;
}

export interface Rule {
  /** If its route gives it one. */
  name?: string | undefined;
  matches: readonly Match[];
  /** For requests that `match` fits. */
  plan: (match: Match, entrance: Entrance) => Plan;
}

type HttpRule = HTTPRoute['spec']['rules'][number];
type GrpcRule = NonNullable<GRPCRoute['spec']['rules']>[number];
type AnyRule = HttpRule | GrpcRule;
type Filters = readonly Partial<HttpFilter>[];

/** What is not known here, and must not be passed over. */
class Unsupported extends Error {}

/** `shares`: of the rule's backendRefs; `copies`: of its mirrors. */
export function ruleOf(
  route: Route,
  rule: AnyRule,
  { shares, copies }: { shares: readonly Share[]; copies: readonly Copies[] },
): Rule | Problem {
  try {
    const matches =
      route.kind === 'GRPCRoute' ? grpcMatches(rule as GrpcRule) : (rule as HttpRule).matches.map(httpMatch);
    const found: Rule = {
      name: rule.name,
      matches,
      plan: (match, entrance) => planOf(rule, { match, entrance, shares, copies }),
    };
    for (const match of matches)
      if (planText(found.plan(match, { port: 65535, isTls: true })).length > maxPlanLength)
        throw new Unsupported('says more than the proxies take, which is 8,000 characters');
    return found;
  } catch (error) {
    if (error instanceof Unsupported) return { reason: 'UnsupportedValue', message: error.message };
    throw error;
  }
}

/**
 * What takes the place of a rule with an unsupported filter that may control access. As the Gateway API requires, its requests get
 * an error instead of falling through to another rule. A match that is unsupported too is widened. Undefined for other rules.
 */
export function denyingRuleOf(route: Route, rule: AnyRule): Rule | undefined {
  const filters = [rule, ...(rule.backendRefs ?? [])].flatMap((each) => (each.filters ?? []) as Filters);
  if (!filters.some(({ type }) => type === 'ExternalAuth' || type === 'ExtensionRef')) return undefined;
  const isPlain = ({ type }: Matcher): boolean => type !== 'RegularExpression';
  const matches =
    route.kind === 'GRPCRoute'
      ? orWider('/', () => grpcMatches(rule as GrpcRule))
      : (rule as HttpRule).matches.flatMap(({ headers = [], queryParams = [], ...match }) =>
          orWider(match.path.value.replace(/^\^/, ''), () => [
            httpMatch({
              ...match,
              headers: headers.filter(isPlain),
              queryParams: queryParams.filter(isPlain),
            }),
          ]),
        );
  return {
    name: rule.name,
    matches: matches.map((match) =>
      planText(denial(match)).length > maxPlanLength ? { ...match, when: {} } : match,
    ),
    plan: denial,
  };
}

const denial = ({ when }: Match): Plan => ({ ...(Object.keys(when).length > 0 ? { when } : {}), shares: [] });

/** The matches, or if they are unsupported, all requests below the last literal segment of `pattern`. */
function orWider(pattern: string, read: () => Match[]): Match[] {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof Unsupported)) throw error;
    const [prefix = '/'] = patternPrefixes(pattern, { isPathPrefix: false });
    return [{ path: prefix.replace(/[^/]*$/, ''), isExact: false, when: {} }];
  }
}

/** A line of a map, and of what a running proxy is told, ends somewhere. */
const maxPlanLength = 8_000;

function httpMatch({ path, headers, queryParams, method }: HttpRule['matches'][number]): Match {
  if (path.type === 'RegularExpression') throw new Unsupported('matches paths by a regular expression');
  return {
    path: pathOf(path.value),
    isExact: path.type === 'Exact',
    when: { ...(method ? { method } : {}), ...headersOf(headers), ...queryOf(queryParams) },
  };
}

function grpcMatches({ matches = [] }: GrpcRule): Match[] {
  if (matches.length === 0) return [{ path: '/', isExact: false, when: {} }];
  return matches.map(({ method: wanted, headers }) => {
    const { type, service = '', method = '' } = wanted ?? {};
    if (type === 'RegularExpression') throw new Unsupported('matches methods by a regular expression');
    if (method && !service) throw new Unsupported('names a method without its service');
    const path = pathOf(service ? `/${service}/${method}` : '/');
    return { path, isExact: method !== '', when: headersOf(headers) };
  });
}

type Matcher = { type: string; name: string; value: string };

/** Of several with one name, the first counts. */
function pairsOf(matchers: readonly Matcher[] = [], nameOf: (name: string) => string): Header[] {
  const pairs = new Map<string, string>();
  for (const { type, name, value } of matchers) {
    if (type === 'RegularExpression') throw new Unsupported(`matches ${name} by a regular expression`);
    if (!pairs.has(nameOf(name))) pairs.set(nameOf(name), value);
  }
  return [...pairs];
}

function headersOf(matchers?: readonly Matcher[]): { headers?: Header[] } {
  const headers = pairsOf(matchers, (name) => name.toLowerCase());
  return headers.length > 0 ? { headers } : {};
}

function queryOf(matchers?: readonly Matcher[]): { query?: Header[] } {
  const query = pairsOf(matchers, (name) => name);
  return query.length > 0 ? { query } : {};
}

function pathOf(written: string): string {
  const path = canonicalPath(written);
  if (path === undefined)
    throw new Unsupported(`names the path ${JSON.stringify(written)}, which no request has`);
  return path;
}

const dayMs = 86_400_000;

interface Place {
  match: Match;
  entrance: Entrance;
  shares: readonly Share[];
  copies: readonly Copies[];
}

function planOf(rule: AnyRule, place: Place): Plan {
  const { match, shares, copies } = place;
  const filters = (rule.filters ?? []) as Filters;
  const timeouts = 'timeouts' in rule ? Object.values(rule.timeouts ?? {}) : [];
  // 0s is for ever.
  const limits = timeouts.flatMap((written) => (written ? sumDurationMs(written) || dayMs : []));
  return {
    ...(Object.keys(match.when).length > 0 ? { when: match.when } : {}),
    ...(limits.length > 0 ? { timeoutMs: Math.min(...limits) } : {}),
    ...(copies.length > 0 ? { copies } : {}),
    ...doneBy(
      filters.filter(({ type }) => type !== 'RequestMirror'),
      place,
    ),
    shares: shares.map((share, index) => {
      const { sharing, ...done } = doneBy((rule.backendRefs?.[index]?.filters ?? []) as Filters, place);
      if (sharing) throw new Unsupported('has the filter CORS for one backend alone');
      return { ...share, ...done };
    }),
  };
}

type Done = Changes & Pick<Plan, 'redirect' | 'sharing'>;

/** All filters of a list together. */
function doneBy(filters: Filters, place: Place): Done {
  return Object.assign({}, ...filters.map((filter) => doneByOne(filter, place)));
}

function doneByOne(filter: Partial<HttpFilter>, { match, entrance }: Place): Done {
  const { type, requestHeaderModifier, responseHeaderModifier, urlRewrite, requestRedirect, cors } = filter;
  if (requestHeaderModifier) return { request: headerChanges(requestHeaderModifier) };
  if (responseHeaderModifier) return { answer: headerChanges(responseHeaderModifier) };
  if (urlRewrite) {
    const { hostname: host, path } = urlRewrite;
    return { ...(host ? { host } : {}), ...(path ? { path: newPath(path, match) } : {}) };
  }
  if (cors) return { sharing: sharingOf(cors) };
  if (!requestRedirect) throw new Unsupported(`has the filter ${type}`);
  const {
    scheme = entrance.isTls ? 'https' : 'http',
    hostname: host,
    path,
    statusCode: status,
  } = requestRedirect;
  const usual = scheme === 'https' ? 443 : 80;
  const port = requestRedirect.port ?? (requestRedirect.scheme ? usual : entrance.port);
  return {
    redirect: {
      status,
      scheme,
      ...(host ? { host } : {}),
      ...(port === usual ? {} : { port }),
      ...(path ? { path: newPath(path, match) } : {}),
    },
  };
}

function sharingOf(cors: NonNullable<HttpFilter['cors']>): Sharing {
  const { allowOrigins = [], allowMethods = [], allowHeaders = [], exposeHeaders = [] } = cors;
  const odd = [...allowMethods, ...allowHeaders, ...exposeHeaders].find((name) => !token.test(name));
  if (odd !== undefined) throw new Unsupported(`shares ${JSON.stringify(odd)}, which is no name`);
  return {
    origins: allowOrigins,
    methods: allowMethods,
    headers: allowHeaders,
    exposed: exposeHeaders,
    hasCredentials: cors.allowCredentials ?? false,
    maxAgeSeconds: cors.maxAge,
  };
}

function newPath({ replaceFullPath, replacePrefixMatch }: PathModifier, match: Match): NewPath {
  if (replacePrefixMatch === undefined) return { path: pathOf(replaceFullPath || '/') };
  const path = replacePrefixMatch === '' ? '' : pathOf(replacePrefixMatch.replace(/^(?!\/)/, '/'));
  return { path, instead: match.path.replace(/\/$/, '') };
}

/** How a message ends, and whom a connection is for, only the proxies themselves may say. */
const ownHeaders = [
  'connection',
  'content-length',
  'keep-alive',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
];
const token = /^[A-Za-z0-9!#$%&'*+.^_`|~-]+$/;

function headerChanges({ set = [], add = [], remove = [] }: HeaderModifier): HeaderChanges {
  for (const name of [...[...set, ...add].map((header) => header.name), ...remove])
    if (!token.test(name) || ownHeaders.includes(name.toLowerCase()))
      throw new Unsupported(`changes the header ${JSON.stringify(name)}`);
  const pairOf = ({ name, value }: { name: string; value: string }): Header => {
    // Objects may be older than the rule for what they say.
    if (!/^[\t\x20-\x7e\x80-\xff]*$/.test(value))
      throw new Unsupported(`gives the header ${name} more than a line`);
    return [name, value];
  };
  return { set: set.map(pairOf), add: add.map(pairOf), remove };
}
