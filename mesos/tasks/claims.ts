/** Persistent volumes: claims of this cluster, by names that follow from what Mesos calls them. Pure. */
import { createHash } from 'node:crypto';
import type { PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import type { Draft } from '../../client/client.ts';
import type { Resource } from '../../client/mesos/messages.ts';
import { LaunchError } from './launch.ts';

/** Mesos' ids of volumes are one's own on an agent, for a role. */
interface VolumeIdentity {
  agent: string;
  role: string;
  id: string;
}

const digits = 16;

export function claimName({ agent, role, id }: VolumeIdentity): string {
  return `mesos-${createHash('sha256')
    .update(JSON.stringify([agent, role, id]))
    .digest('hex')
    .slice(0, digits)}`;
}

/** For a volume that is to be created: it is made on the node of the first task that has it. */
export function claimDraft(
  resource: Resource,
  { agent, namespace }: { agent: string; namespace: string },
): Draft<PersistentVolumeClaim> {
  const identity = { agent, role: roleOf(resource), id: persistenceOf(resource) };
  return {
    metadata: {
      name: claimName(identity),
      namespace,
      annotations: { 'gantry.dev/mesos-volume': JSON.stringify(identity) },
    },
    spec: {
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: `${Math.ceil(resource.scalar?.value ?? 0)}Mi` } },
    },
  };
}

/** The last of its reservations says for whom it is. */
export function roleOf({ reservations = [], role = '*' }: Resource): string {
  return reservations.at(-1)?.role ?? role;
}

function persistenceOf({ disk }: Resource): string {
  const id = disk?.persistence?.id;
  if (id !== undefined) return id;
  throw new LaunchError('disk.persistence: is required for a persistent volume');
}
