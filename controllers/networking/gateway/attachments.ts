/** Determines which listeners of a Gateway a route attaches to, and for which hostnames. Pure functions. */
import type { ParentReference } from '../../../api/kinds/gateways/reference-shapes.ts';
import { names } from '../../../api/kinds/names.ts';
import type { Gateway } from '../../../api/kinds/resources.ts';
import { matchesLabels, requirementsOf } from '../../../api/meta/label-selector.ts';
import { sumBy } from '../../../lib/sum.ts';
import type { Problem } from '../ingress/routes.ts';
import type { GatewayClusterState, Route } from './cluster-state.ts';
import { commonHosts } from './hostnames.ts';
import type { ValidatedListener } from './listeners.ts';

export interface Attachment {
  route: Route;
  parent: ParentReference;
  listeners: readonly { listener: ValidatedListener; hosts: readonly string[] }[];
  /** Why the route attaches to no listener. Set only if `listeners` is empty. */
  problem?: Problem;
}

/**
 * Returns the attachments between a route and this Gateway. There is one for each of the route's parentRefs
 * that refers to the Gateway. An attachment lists the listeners that the route attaches to, or the reason why
 * it attaches to none.
 */
export function attachmentsOf(
  route: Route,
  {
    gateway,
    listeners,
    labels,
  }: { gateway: Gateway; listeners: readonly ValidatedListener[]; labels: GatewayClusterState['labels'] },
): Attachment[] {
  const { metadata, spec } = route.object;
  const namespace = metadata.namespace ?? '';
  const hostnames = 'hostnames' in spec ? spec.hostnames : undefined;
  return (spec.parentRefs ?? [])
    .filter(
      (parent) =>
        parent.group === names.Gateway.group &&
        parent.kind === names.Gateway.kind &&
        parent.name === gateway.metadata.name &&
        (parent.namespace ?? namespace) === gateway.metadata.namespace,
    )
    .map((parent): Attachment => {
      const none = (reason: string, message: string): Attachment => ({
        route,
        parent,
        listeners: [],
        problem: { reason, message },
      });
      const named = listeners.filter(
        ({ name, port }) =>
          (parent.sectionName === undefined || parent.sectionName === name) &&
          (parent.port === undefined || parent.port === port),
      );
      if (named.length === 0)
        return none(
          'NoMatchingParent',
          'the Gateway has no listener that matches the sectionName and port of this parentRef',
        );
      const open = named.filter(
        (listener) =>
          listener.kinds.includes(route.kind) && isAllowed(listener, namespace, { gateway, labels }),
      );
      if (open.length === 0)
        return none(
          'NotAllowedByListeners',
          `no listener of the Gateway allows a ${route.kind} from namespace ${namespace}; check the listeners' allowedRoutes`,
        );
      const common = open
        .map((listener) => ({ listener, hosts: commonHosts(listener.hostname, hostnames) }))
        .filter(({ hosts }) => hosts.length > 0);
      return common.length === 0
        ? none(
            'NoMatchingListenerHostname',
            "no listener of the Gateway matches any of the route's hostnames",
          )
        : { route, parent, listeners: common };
    });
}

/** The entries that the routes of one namespace may add to the tables of one Gateway. */
const maxEntries = 20_000;

/**
 * Returns a function to call with each route's attachments to one Gateway, oldest route first. It detaches the
 * routes that take their namespace over the limit. A route has an entry for each listener, host and match.
 */
export function entryLimiter(): (attachments: Attachment[]) => Attachment[] {
  const used = new Map<string, number>();
  return (attachments) => {
    const [first] = attachments;
    if (!first) return attachments;
    const { metadata, spec } = first.route.object;
    const { namespace = '' } = metadata;
    const rules: readonly object[] = spec.rules ?? [];
    const matches = sumBy(rules, (rule) => (rule as { matches?: unknown[] }).matches?.length || 1);
    const hosts = attachments
      .flatMap(({ listeners }) => listeners)
      .reduce((sum, each) => sum + each.hosts.length, 0);
    const count = (used.get(namespace) ?? 0) + hosts * Math.max(1, matches);
    if (count <= maxEntries) {
      used.set(namespace, count);
      return attachments;
    }
    const message = `with this route, namespace ${namespace} would have ${count} entries (listeners × host names × matches) on the Gateway; the limit is ${maxEntries}. Set sectionName in parentRefs, or use fewer host names or matches`;
    const problem = { reason: 'UnsupportedValue', message };
    return attachments.map((each) => (each.problem ? each : { ...each, listeners: [], problem }));
  };
}

function isAllowed(
  { allowed }: ValidatedListener,
  namespace: string,
  { gateway, labels }: { gateway: Gateway; labels: GatewayClusterState['labels'] },
): boolean {
  const { from, selector } = allowed.namespaces;
  if (from === 'All') return true;
  if (from === 'Same') return namespace === gateway.metadata.namespace;
  return selector !== undefined && matchesLabels(requirementsOf(selector), labels(namespace));
}
