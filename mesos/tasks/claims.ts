/**
 * Maps Mesos persistent volumes to PersistentVolumeClaims. A claim's name is derived from the volume's agent,
 * role and persistence ID.
 */
import type { PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import type { Draft } from '../../client/client.ts';
import type { Resource } from '../../client/mesos/messages.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { LaunchError } from './launch.ts';

/**
 * Identifies a Mesos persistent volume. The persistence ID alone is not enough, because it is unique only
 * within one agent and role.
 */
interface VolumeIdentity {
  agent: string;
  role: string;
  id: string;
}

const digits = 16;

export function claimName({ agent, role, id }: VolumeIdentity): string {
  return `mesos-${sha256Hex(JSON.stringify([agent, role, id]), digits)}`;
}

/** Annotation on PersistentVolumeClaim, set by the Mesos master. The Mesos volume's identity, as JSON. */
const volumeAnnotation = 'gantry.dev/mesos-volume';

/**
 * Returns the PersistentVolumeClaim to create for a new Mesos persistent volume. The volume is provisioned on
 * the node of the first task that uses it.
 */
export function claimDraft(
  resource: Resource,
  { agent, namespace }: { agent: string; namespace: string },
): Draft<PersistentVolumeClaim> {
  const identity = { agent, role: roleOf(resource), id: persistenceOf(resource) };
  return {
    metadata: {
      name: claimName(identity),
      namespace,
      annotations: { [volumeAnnotation]: JSON.stringify(identity) },
    },
    spec: {
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: `${Math.ceil(resource.scalar?.value ?? 0)}Mi` } },
    },
  };
}

/**
 * Returns the Mesos role that a resource is reserved for. A resource can have a list of reservations, and the
 * last one determines the role.
 */
export function roleOf({ reservations = [], role = '*' }: Resource): string {
  return reservations.at(-1)?.role ?? role;
}

function persistenceOf({ disk }: Resource): string {
  const id = disk?.persistence?.id;
  if (id !== undefined) return id;
  throw new LaunchError('disk.persistence: is required for a persistent volume');
}
