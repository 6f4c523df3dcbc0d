/**
 * Implements the RESERVE, UNRESERVE, CREATE and DESTROY operations. Each converts an agent's resources to
 * another form without changing their amount. Validation and error messages follow Mesos.
 */
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Operation, Resource } from '../../client/mesos/messages.ts';
import type { RemainingResources } from '../launching/remaining-resources.ts';
import { encodeResources, formatMesosResource, reservationsOf, reservedPart } from './reserved-resources.ts';

interface Conversion {
  taken: Resource[];
  given: Resource[];
}

/** The framework or operator that requested a resource operation, such as reserving resources. */
export interface OperationRequester {
  principal: string | undefined;
  /** The role of the accepted offer. Undefined for an operator, who may reserve for any role. */
  role?: string;
}

/**
 * A rejected resource operation. The reason is Conflict if the operation is valid but the resources are not
 * available.
 */
export class OperationError extends Error {
  readonly reason: 'BadRequest' | 'Conflict';

  constructor(message: string, reason: OperationError['reason'] = 'BadRequest') {
    super(message);
    this.reason = reason;
  }
}

type Reading = (resource: Resource, asking: OperationRequester) => Conversion;

const readings: Readonly<Record<string, Reading | undefined>> = {
  RESERVE: reserve,
  UNRESERVE: unreserve,
  CREATE: create,
  DESTROY: destroy,
};

/**
 * Applies a resource operation, such as RESERVE, to the available resources in `remaining`. Returns the
 * resulting change in reserved resources. If the operation fails, throws OperationError and leaves
 * `remaining` unchanged.
 */
export function convert(
  operation: Operation,
  asking: OperationRequester,
  remaining: RemainingResources,
): ResourceAmounts {
  const { taken, given } = conversionOf(operation, asking);
  const problem = remaining.take(taken);
  if (problem !== undefined)
    throw new OperationError(`Invalid ${operation.type} operation: ${problem}`, 'Conflict');
  remaining.give(given);
  const change = reservedPart(encodeResources(given));
  addAmounts(change, reservedPart(encodeResources(taken)), -1);
  return change;
}

/** Returns the resources that a successful operation produced. */
export function convertedBy(operation: Operation): Resource[] {
  return conversionOf(operation, { principal: undefined }).given;
}

function conversionOf(operation: Operation, asking: OperationRequester): Conversion {
  const reading = Object.hasOwn(readings, operation.type) ? readings[operation.type] : undefined;
  if (!reading) throw new OperationError(`${operation.type} operations are not supported`);
  const resources = subjectsOf(operation);
  if (resources.length === 0) throw new OperationError('No resources specified');
  const parts = resources.map((resource) => reading(resource, asking));
  return {
    taken: parts.flatMap(({ taken }) => taken),
    given: parts.flatMap(({ given }) => given),
  };
}

function subjectsOf({
  type,
  reserve: more,
  unreserve: less,
  create: made,
  destroy: gone,
}: Operation): Resource[] {
  if (type === 'RESERVE' || type === 'UNRESERVE') return (type === 'RESERVE' ? more : less)?.resources ?? [];
  return (type === 'CREATE' ? made : gone)?.volumes ?? [];
}

function reserve(resource: Resource, { principal, role }: OperationRequester): Conversion {
  checkScalar(resource);
  const last = dynamicReservation(resource);
  if (resource.disk?.persistence)
    throw new OperationError(`A persistent volume ${formatMesosResource(resource)} must already be reserved`);
  if (resource.revocable) throw new OperationError(`Resource ${formatMesosResource(resource)} is revocable`);
  if (role !== undefined && last.role !== role)
    throw new OperationError(
      `A reserve operation was attempted for a resource with role '${last.role}', but the resource was allocated to role '${role}'; the two roles must match`,
    );
  if (principal !== undefined && last.principal !== principal)
    throw new OperationError(
      `A reserve operation was attempted by principal '${principal}', but there is a reserved resource in the request with ${last.principal ? `principal '${last.principal}'` : 'no principal'} set`,
    );
  return { taken: [withoutLast(resource)], given: [resource] };
}

function unreserve(resource: Resource): Conversion {
  checkScalar(resource);
  dynamicReservation(resource);
  if (resource.disk?.persistence)
    throw new OperationError(
      `A dynamically reserved persistent volume ${formatMesosResource(resource)} cannot be unreserved directly. Please destroy the persistent volume first then unreserve the resource`,
    );
  return { taken: [resource], given: [withoutLast(resource)] };
}

function create(volume: Resource): Conversion {
  checkScalar(volume);
  const { persistence, volume: place, source } = volume.disk ?? {};
  if (volume.name !== 'disk' || !persistence)
    throw new OperationError(`Resource ${formatMesosResource(volume)} is not a persistent volume`);
  if (reservationsOf(volume).length === 0)
    throw new OperationError('Persistent volumes cannot be created from unreserved resources');
  if (!/^[^/\s]+$/.test(persistence.id) || /^\.{1,2}$/.test(persistence.id))
    throw new OperationError(`Persistence ID '${persistence.id}' contains invalid characters`);
  if (!place?.container_path) throw new OperationError("Expecting 'volume' to be set for persistent volume");
  if (place.host_path !== undefined)
    throw new OperationError("Expecting 'host_path' to be unset for persistent volume");
  if (source) throw new OperationError("'disk.source' is not supported: agents have only one disk");
  return { taken: [withoutVolume(volume)], given: [volume] };
}

function destroy(volume: Resource): Conversion {
  if (!volume.disk?.persistence)
    throw new OperationError(`Resource ${formatMesosResource(volume)} is not a persistent volume`);
  return { taken: [volume], given: [withoutVolume(volume)] };
}

function dynamicReservation(resource: Resource) {
  const last = reservationsOf(resource).at(-1);
  if (last?.type === 'DYNAMIC' && last.role && last.role !== '*') return last;
  throw new OperationError(`Resource ${formatMesosResource(resource)} is not dynamically reserved`);
}

const reservable = ['cpus', 'mem', 'disk'];

function checkScalar(resource: Resource): void {
  const isKnown = reservable.includes(resource.name) && resource.scalar !== undefined;
  if (isKnown && resource.scalar!.value > 0) return;
  const why = isKnown ? 'must be greater than 0' : 'only cpus, mem and disk can be reserved';
  throw new OperationError(`Invalid resource ${formatMesosResource(resource)}: ${why}`);
}

function withoutLast({ role: _role, reservation: _older, ...resource }: Resource): Resource {
  const given = {
    ...resource,
    ...(_role ? { role: _role } : {}),
    ...(_older ? { reservation: _older } : {}),
  };
  return { ...resource, reservations: reservationsOf(given).slice(0, -1) };
}

function withoutVolume({ disk: _disk, ...resource }: Resource): Resource {
  return resource;
}
