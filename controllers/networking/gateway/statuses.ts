/**
 * Builds the statuses of Gateways, GatewayClasses and routes, with the conditions that the Gateway API
 * defines. Pure functions.
 */
import { gatewayController } from '../../../api/kinds/gateways/gateway-names.ts';
import type { ParentStatus } from '../../../api/kinds/gateways/reference-shapes.ts';
import { names } from '../../../api/kinds/names.ts';
import type { Gateway, GatewayClass } from '../../../api/kinds/resources.ts';
import { type Condition, type NewCondition, withCondition } from '../../../api/meta/conditions.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { Problem } from '../ingress/routes.ts';
import type { GatewayDecision, RouteParentResult } from './decide-gateway.ts';
import { supportedFeatures } from './features.ts';
import { isServed, type ValidatedListener } from './listeners.ts';

/** The addresses of a Gateway. If the Gateway is not reachable, `problem` says why. */
export interface GatewayReachability {
  addresses: readonly string[];
  problem?: Problem;
}

type ConditionResult = [type: string, problem: Problem | undefined, good?: string];

function conditions(
  { metadata }: KubeObject,
  before: readonly Condition[] | undefined,
  { verdicts, nowMs }: { verdicts: readonly ConditionResult[]; nowMs: number },
): Condition[] {
  const observedGeneration = metadata.generation ?? 1;
  return verdicts.reduce<Condition[]>(
    (list, [type, problem, good = type]) => {
      const next: NewCondition = problem
        ? { type, status: 'False', ...problem, observedGeneration }
        : { type, status: 'True', reason: good, message: '', observedGeneration };
      return withCondition(list, next, nowMs);
    },
    [...(before ?? [])],
  );
}

export function gatewayStatus(
  { gateway, listeners }: GatewayDecision,
  { addresses, problem }: GatewayReachability,
  nowMs: number,
): Gateway['status'] {
  const { status } = gateway;
  const bad = listeners.filter((listener) => !isServed(listener));
  const names = bad.map(({ name }) => name).join(', ');
  const refusal = refusalOf(gateway) ?? (bad.length === listeners.length ? notValid(names) : undefined);
  const accepted: ConditionResult = ['Accepted', refusal, bad.length > 0 ? 'ListenersNotValid' : 'Accepted'];
  const programmed: ConditionResult = [
    'Programmed',
    refusal ? { reason: 'Invalid', message: refusal.message } : problem,
  ];
  return {
    ...status,
    conditions: conditions(gateway, status.conditions, { verdicts: [accepted, programmed], nowMs }),
    addresses: addresses.map((value) => ({ type: 'IPAddress', value })),
    listeners: listeners.map((listener) => {
      const before = status.listeners?.find(({ name }) => name === listener.name);
      return {
        name: listener.name,
        attachedRoutes: listener.attachedRoutes,
        supportedKinds: listener.kinds.map((kind) => ({ group: groupOfRoutes, kind })),
        conditions: listenerConditions(gateway, {
          listener,
          before: before?.conditions,
          reach: problem,
          nowMs,
        }),
      };
    }),
  };
}

const groupOfRoutes = names.Gateway.group;
const notValid = (listeners: string): Problem => ({
  reason: 'ListenersNotValid',
  message: `the Gateway has no valid listener; see the conditions of these listeners: ${listeners}`,
});

/**
 * Returns the problem that prevents the whole Gateway from being accepted, or undefined if there is no such
 * problem.
 */
function refusalOf({ spec: { addresses = [], infrastructure } }: Gateway): Problem | undefined {
  const other = addresses.find(({ type }) => type !== 'IPAddress');
  if (other)
    return {
      reason: 'UnsupportedAddress',
      message: `address type ${other.type} is not supported; use IPAddress`,
    };
  if (addresses.length > 1)
    return { reason: 'UnsupportedAddress', message: 'spec.addresses may contain at most one address' };
  const { kind, name } = infrastructure?.parametersRef ?? {};
  return kind === undefined
    ? undefined
    : {
        reason: 'InvalidParameters',
        message: `parametersRef is not supported; remove the reference to ${kind} ${name}`,
      };
}

function listenerConditions(
  gateway: Gateway,
  {
    listener,
    before = [],
    reach,
    nowMs,
  }: {
    listener: ValidatedListener;
    before?: readonly Condition[] | undefined;
    reach: Problem | undefined;
    nowMs: number;
  },
): Condition[] {
  const { conflict, refusal, unresolved, hasOverlap } = listener;
  const reason = 'Invalid';
  const isBad = !isServed(listener);
  const verdicts: ConditionResult[] = [
    ['Accepted', refusal ?? conflict],
    ['ResolvedRefs', unresolved],
    ['Programmed', isBad ? { reason, message: (refusal ?? conflict ?? unresolved)?.message ?? '' } : reach],
  ];
  // These conditions have negative polarity: True indicates a problem.
  const negativeCondition = (type: string, problem: Problem): NewCondition => ({
    type,
    status: 'True',
    ...problem,
    observedGeneration: gateway.metadata.generation ?? 1,
  });
  const known = before.filter(({ type }) => !['Conflicted', 'OverlappingTLSConfig'].includes(type));
  const since = (type: string): Condition[] => before.filter((each) => each.type === type);
  const extra = [
    ...(conflict ? withCondition(since('Conflicted'), negativeCondition('Conflicted', conflict), nowMs) : []),
    ...(hasOverlap
      ? withCondition(
          since('OverlappingTLSConfig'),
          negativeCondition('OverlappingTLSConfig', {
            reason: 'OverlappingHostnames',
            message: 'the hostname overlaps with that of another TLS listener on the same port',
          }),
          nowMs,
        )
      : []),
  ];
  return [...conditions(gateway, known, { verdicts, nowMs }), ...extra];
}

/** The type of the route condition that lists the settings which Gantry ignores. */
const ignoredSettingsCondition = 'gantry.dev/PassedOver';

/** Returns a route's status entry for one parent. `before` is the previous entry. */
export function parentStatus(
  { route, parent, refusal, partly, ignoredSettings, unresolved }: RouteParentResult,
  before: ParentStatus | undefined,
  nowMs: number,
): ParentStatus {
  // Each of these conditions reports a problem when it is True. If there is no problem, the condition is
  // omitted instead of being set to False.
  const flaws = { PartiallyInvalid: partly, [ignoredSettingsCondition]: ignoredSettings };
  const known = before?.conditions?.filter(({ type }) => !Object.hasOwn(flaws, type));
  const since = (type: string) => before?.conditions?.filter((each) => each.type === type);
  const observedGeneration = route.object.metadata.generation ?? 1;
  const verdicts: ConditionResult[] = [
    ['Accepted', refusal],
    ['ResolvedRefs', unresolved],
  ];
  return {
    parentRef: parent,
    controllerName: gatewayController,
    conditions: [
      ...conditions(route.object, known, { verdicts, nowMs }),
      ...Object.entries(flaws).flatMap(([type, flaw]) =>
        flaw ? withCondition(since(type), { type, status: 'True', ...flaw, observedGeneration }, nowMs) : [],
      ),
    ],
  };
}

export function classStatus(gatewayClass: GatewayClass, nowMs: number): GatewayClass['status'] {
  const { kind, name } = gatewayClass.spec.parametersRef ?? {};
  const problem = kind && {
    reason: 'InvalidParameters',
    message: `parametersRef is not supported; remove the reference to ${kind} ${name}`,
  };
  const verdicts: ConditionResult[] = [
    ['Accepted', problem || undefined],
    ['SupportedVersion', undefined],
  ];
  return {
    ...gatewayClass.status,
    conditions: conditions(gatewayClass, gatewayClass.status.conditions, { verdicts, nowMs }),
    supportedFeatures: supportedFeatures.map((feature) => ({ name: feature })),
  };
}
