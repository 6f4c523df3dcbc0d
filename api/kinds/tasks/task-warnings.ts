/**
 * API warnings for task specs that are valid but probably not what the user intended. As in Kubernetes, the
 * request succeeds and the client receives the warnings. Pure functions that expect a validated spec.
 */
import { parseQuantity } from '../../meta/quantity.ts';
import { renamedLabels } from '../nodes/node-labels.ts';
import { bandwidthWarnings } from './bandwidth.ts';
import type { NodeSelectorTerm } from './task-affinity.ts';
import type { Container } from './task-container.ts';
import { probeKinds } from './task-probes.ts';
import type { TemplateSpec } from './task-spec.ts';

/** Returns all warnings for a task spec. `path` is the field path of the spec in its object. */
export function specWarnings(spec: TemplateSpec, path: string): string[] {
  const { containers, initContainers = [], imagePullSecrets = [], volumes = [] } = spec;
  const ofContainers = (list: readonly Container[], field: string): string[] =>
    list.flatMap((container, index) => containerWarnings(container, `${path}.${field}[${index}]`));
  return [
    ...placementWarnings(spec, path),
    ...imagePullSecrets.flatMap(({ name }, index) =>
      name === '' ? [`${path}.imagePullSecrets[${index}].name: invalid empty name ""`] : [],
    ),
    ...volumes.flatMap(({ foreign }, index) =>
      foreign === undefined
        ? []
        : [
            `${path}.volumes[${index}].${foreign}: this volume type is not supported, so containers that mount it will not start`,
          ],
    ),
    ...ofContainers(initContainers, 'initContainers'),
    ...ofContainers(containers, 'containers'),
    ...portWarnings(containers, `${path}.containers`),
    ...bandwidthWarnings(spec, path),
  ];
}

function containerWarnings(container: Container, path: string): string[] {
  const { env = [], resources } = container;
  const seen = new Set<string>();
  const hidden = env.flatMap(({ name }, index) => {
    const isKnown = seen.has(name);
    seen.add(name);
    return isKnown
      ? [
          `${path}.env[${index}]: hides previous definition of ${JSON.stringify(name)}, which may be dropped when using apply`,
        ]
      : [];
  });
  const fractions = (['limits', 'requests'] as const).flatMap((part) =>
    ['memory', 'ephemeral-storage'].flatMap((name) => {
      const amount = resources[part]?.[name];
      if (amount === undefined || parseQuantity(amount).nano % 1_000_000_000n === 0n) return [];
      return [
        `${path}.resources.${part}[${name}]: fractional byte value ${JSON.stringify(amount)} is invalid, must be an integer`,
      ];
    }),
  );
  return [...fractions, ...hidden, ...probeWarnings(container, path)];
}

/** Warns about probes that refer to an undeclared port name, because such a probe always fails. */
function probeWarnings(container: Container, path: string): string[] {
  const { ports = [] } = container;
  return probeKinds.flatMap((kind) =>
    (['httpGet', 'tcpSocket'] as const).flatMap((action) => {
      const port = container[`${kind}Probe`]?.[action]?.port;
      if (typeof port !== 'string' || ports.some(({ name }) => name === port)) return [];
      return [`${path}.${kind}Probe.${action}.port: the container has no port named "${port}"`];
    }),
  );
}

/**
 * Warns about duplicate ports. The containers of a task share a network, so two of them cannot listen on the
 * same port.
 */
function portWarnings(containers: readonly Container[], path: string): string[] {
  const places = new Map<string, string>();
  return containers.flatMap(({ ports = [] }, c) =>
    ports.flatMap(({ containerPort, protocol, hostPort = 0 }, p) => {
      const key = `${protocol}/${containerPort}/${hostPort}`;
      const place = `${path}[${c}].ports[${p}]`;
      const first = places.get(key);
      if (first !== undefined) return [`${place}: duplicate port definition with ${first}`];
      places.set(key, place);
      return [];
    }),
  );
}

function placementWarnings(spec: TemplateSpec, path: string): string[] {
  const { nodeSelector = {}, affinity = {}, topologySpreadConstraints = [] } = spec;
  const { requiredDuringSchedulingIgnoredDuringExecution: required } = affinity.nodeAffinity ?? {};
  const { preferredDuringSchedulingIgnoredDuringExecution: preferred = [] } = affinity.nodeAffinity ?? {};
  const at = `${path}.affinity.nodeAffinity`;
  return [
    ...Object.keys(nodeSelector).flatMap((key) => oldLabel(key, `${path}.nodeSelector[${key}]`)),
    ...(required?.nodeSelectorTerms ?? []).flatMap((term, index) =>
      termWarnings(term, `${at}.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[${index}]`),
    ),
    ...preferred.flatMap(({ preference }, index) =>
      termWarnings(preference, `${at}.preferredDuringSchedulingIgnoredDuringExecution[${index}].preference`),
    ),
    ...topologySpreadConstraints.flatMap(({ topologyKey, labelSelector }, index) => {
      const field = `${path}.topologySpreadConstraints[${index}]`;
      return [
        ...oldLabel(topologyKey, `${field}.topologyKey`),
        ...(labelSelector ? [] : [`${field}.labelSelector: a null labelSelector results in matching no pod`]),
      ];
    }),
  ];
}

function termWarnings({ matchExpressions = [] }: NodeSelectorTerm, path: string): string[] {
  return matchExpressions.flatMap(({ key }, index) =>
    oldLabel(key, `${path}.matchExpressions[${index}].key`),
  );
}

function oldLabel(key: string, field: string): string[] {
  const name = Object.hasOwn(renamedLabels, key) ? renamedLabels[key] : undefined;
  return name === undefined
    ? []
    : [`${field}: the label ${key} is deprecated; use ${JSON.stringify(name)} instead`];
}
