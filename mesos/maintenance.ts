/** The maintenance that is planned for a node, in Mesos' terms. It stands on the node, so every master knows it. Pure. */
import type { Node } from '../api/kinds/resources.ts';
import type { Unavailability } from '../client/mesos/messages.ts';

export const maintenanceAnnotation = 'gantry.dev/mesos-maintenance';

export interface MachineId {
  hostname?: string;
  ip?: string;
}

export interface Maintenance {
  /** As the operator has named it. */
  id: MachineId;
  unavailability: Unavailability;
  /** It has begun. */
  isDown?: boolean;
}

/** Undefined also for what somebody has written there that is none. */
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
