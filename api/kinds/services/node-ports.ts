/**
 * The node port range, and the validation of node ports for NodePort and LoadBalancer Services. The API
 * server allocates the ports (api/server/admission/node-ports.ts).
 */
import type { Cause } from '../../meta/api-error.ts';
import type { Claim } from '../define-kind.ts';
import type { Service, ServicePort } from './service-schema.ts';

/** The node port range, which does not overlap the ports allocated to tasks. */
export const firstNodePort = 30_000;
export const lastNodePort = 32_767;

type Spec = Service['spec'];

/** Reports whether the Service is exposed outside the cluster, on node addresses. */
export function isExternal({ type }: Pick<Spec, 'type'>): boolean {
  return type === 'NodePort' || type === 'LoadBalancer';
}

/** Reports whether every port of the Service gets a node port. */
export function hasNodePorts(spec: Pick<Spec, 'type' | 'allocateLoadBalancerNodePorts'>): boolean {
  return (
    spec.type === 'NodePort' || (spec.type === 'LoadBalancer' && spec.allocateLoadBalancerNodePorts !== false)
  );
}

/**
 * Reports whether the Service needs a health check node port. External load balancers probe that port to find
 * out whether a node has local endpoints.
 */
export function hasHealthPort({ type, externalTrafficPolicy }: Partial<Spec>): boolean {
  return type === 'LoadBalancer' && externalTrafficPolicy === 'Local';
}

/**
 * Returns the node ports that the Service holds, which no other Service may use. Within the Service, a TCP
 * port and a UDP port may share a node port.
 */
export function nodePortClaims({ ports = [], healthCheckNodePort }: Spec): Claim[] {
  const claims = ports.flatMap(({ nodePort }, index): [string, Claim][] => {
    const key = `node-ports/${nodePort}`;
    return nodePort ? [[key, { key, field: `spec.ports[${index}].nodePort` }]] : [];
  });
  const key = `node-ports/${healthCheckNodePort}`;
  if (healthCheckNodePort) claims.push([key, { key, field: 'spec.healthCheckNodePort' }]);
  return [...new Map(claims.reverse()).values()].reverse();
}

/**
 * Validates a Service's node ports. If an update changes the Service's type, node ports that are left over
 * from the previous type are not errors, because the API server clears them.
 */
export function validateNodePorts(spec: Spec, old: Spec | undefined): Cause[] {
  const { ports = [], externalTrafficPolicy } = spec;
  const seen = new Set<string>();
  const causes = ports.flatMap((port, index): Cause[] => {
    const { nodePort = 0, protocol } = port;
    const field = `spec.ports[${index}].nodePort`;
    if (nodePort === 0 || isLeftOver(port, spec, old)) return [];
    if (!isExternal(spec))
      return [{ field, message: `may not be used when type is ${spec.type}`, reason: 'FieldValueForbidden' }];
    if (nodePort < firstNodePort || nodePort > lastNodePort)
      return [
        { field, message: `the provided port is not in the valid range, ${firstNodePort}-${lastNodePort}` },
      ];
    const key = `${nodePort}/${protocol}`;
    if (seen.has(key))
      return [{ field, message: `Duplicate value: ${nodePort}`, reason: 'FieldValueDuplicate' }];
    seen.add(key);
    return [];
  });
  const isStray =
    externalTrafficPolicy !== undefined &&
    !isExternal(spec) &&
    externalTrafficPolicy !== old?.externalTrafficPolicy;
  if (isStray)
    causes.push({
      field: 'spec.externalTrafficPolicy',
      message: 'may only be set when type is NodePort or LoadBalancer',
    });
  return [...causes, ...validateHealthPort(spec, old)];
}

function validateHealthPort(spec: Spec, old: Spec | undefined): Cause[] {
  const { healthCheckNodePort: port = 0, ports = [] } = spec;
  const [field, before] = ['spec.healthCheckNodePort', old?.healthCheckNodePort ?? 0];
  if (port === 0 || (!hasHealthPort(spec) && port === before)) return [];
  if (!hasHealthPort(spec)) {
    const message = 'may only be set when type is LoadBalancer and externalTrafficPolicy is Local';
    return [{ field, message }];
  }
  if (before !== 0 && port !== before) return [{ field, message: 'field is immutable' }];
  if (port < firstNodePort || port > lastNodePort)
    return [
      { field, message: `the provided port is not in the valid range, ${firstNodePort}-${lastNodePort}` },
    ];
  return ports.some(({ nodePort }) => nodePort === port)
    ? [{ field, message: `Duplicate value: ${port}`, reason: 'FieldValueDuplicate' }]
    : [];
}

function isLeftOver({ nodePort }: ServicePort, spec: Spec, old: Spec | undefined): boolean {
  return !isExternal(spec) && (old?.ports ?? []).some((before) => before.nodePort === nodePort);
}
