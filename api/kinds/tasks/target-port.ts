/** Finds the port of a task to which a Service sends connections. Pure functions. */
import { listeningPort } from './task-request.ts';
import type { TemplateSpec } from './task-spec.ts';

type PortSpec = Pick<TemplateSpec, 'containers' | 'initContainers' | 'hostNetwork'>;

/**
 * Resolves a Service's `targetPort` to the port that the task listens on. `targetPort` is matched against the
 * names and numbers of the container ports. If no container port matches, a number is returned unchanged, and
 * a name yields undefined.
 */
export function targetPortNumber(
  spec: PortSpec,
  { targetPort, protocol }: { targetPort: number | string; protocol: string },
): number | undefined {
  const ports = [...spec.containers, ...(spec.initContainers ?? [])].flatMap(
    (container) => container.ports ?? [],
  );
  const found = ports.find(
    (port) => port.protocol === protocol && (port.name === targetPort || port.containerPort === targetPort),
  );
  if (found) return listeningPort(found, spec);
  return typeof targetPort === 'number' ? targetPort : undefined;
}
