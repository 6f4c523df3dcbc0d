/**
 * A node's Mesos maintenance schedule. It is stored as a node annotation, so that every master can read it.
 */
import type { Node } from '../api/kinds/resources.ts';
import type { Unavailability } from '../client/mesos/messages.ts';

/** Annotation on Node, set by the Mesos master. The node's Mesos maintenance schedule, as JSON. */
export const maintenanceAnnotation = 'gantry.dev/mesos-maintenance';

export interface MachineId {
  hostname?: string;
  ip?: string;
}

export interface Maintenance {
  /**
   * The host name and IP address of the machine, as the operator specified them when scheduling the
   * maintenance.
   */
  id: MachineId;
  unavailability: Unavailability;
  /** Whether maintenance has started (Mesos' DOWN mode). */
  isDown?: boolean;
}

/** Returns the node's planned maintenance, or undefined if the annotation is missing or malformed. */
export function maintenanceOf({ metadata }: Node): Maintenance | undefined {
  const text = metadata.annotations?.[maintenanceAnnotation];
  if (text === undefined) return undefined;
  try {
    const read = JSON.parse(text) as Maintenance;
    return read.id && Number.isFinite(read.unavailability.start.nanoseconds) ? read : undefined;
  } catch {
    return undefined;
  }
}
