/**
 * Runs each request in a lane of http/overload.ts. Tenants, administrators and system components never share a lane,
 * so no load from tenants can keep the other two out (docs/security/tenant-limits.md).
 */
import { names, nodeLeaseNamespace, systemNamespace } from '../../kinds/names.ts';
import type { InFlightLimits, Lane } from '../http/overload.ts';
import type { ApiRequest, ApiResponse } from '../http/request.ts';
import type { RequestPath } from '../http/request-path.ts';
import { onResponseEnd } from '../http/response-end.ts';
import { isAdmin, nodeNameOf, type User } from '../user.ts';
import type { Grants } from './grants.ts';
import { isClusterAdmin, isSystemComponent, tenantOf } from './tenants.ts';

export interface LimitedRequest {
  request: ApiRequest;
  path: RequestPath;
  user: User;
  type: 'read' | 'write' | 'long-running';
}

type Handler = () => Promise<ApiResponse>;

/** The methods throw ApiError TooManyRequests instead of calling the handler when there is no capacity. */
export class RequestLimits {
  readonly #lanes: InFlightLimits;
  readonly #grants: Pick<Grants, 'of'>;

  constructor(lanes: InFlightLimits, grants: Pick<Grants, 'of'>) {
    this.#lanes = lanes;
    this.#grants = grants;
  }

  run(limited: LimitedRequest, handle: Handler): Promise<ApiResponse> {
    const { request, user, type } = limited;
    if (isAdmin(user)) return this.#runPrivileged(limited, 'admin', handle);
    if (isSystemComponent(user)) return this.#runPrivileged(limited, 'component', handle);
    const lane = type === 'long-running' && request.mayUpgrade ? 'stream' : type;
    const tenant = tenantOf(user);
    if (!this.#lanes.hasRoom(lane, tenant) && isClusterAdmin(user, this.#grants))
      return this.#runPrivileged(limited, 'admin', handle);
    return holdUntilSent(this.#lanes.enter(lane, tenant), request, handle);
  }

  /** The API server passes `/ui` on without authenticating it, so the client's address stands for the tenant. */
  runDashboard(request: ApiRequest, handle: Handler): Promise<ApiResponse> {
    const lane = request.mayUpgrade ? 'stream' : 'dashboard';
    return holdUntilSent(this.#lanes.enter(lane, `address ${request.remoteAddress}`), request, handle);
  }

  async #runPrivileged(
    { path, user, type }: LimitedRequest,
    role: 'admin' | 'component',
    handle: Handler,
  ): Promise<ApiResponse> {
    if (type === 'long-running') return handle();
    const release = this.#lanes.enter(specialLane(user, path) ?? `${role}-${type}`, user.name);
    try {
      return await handle();
    } finally {
      release();
    }
  }
}

/** Heartbeats, elections and node reports have a lane of their own, so that load never looks like failed nodes. */
function specialLane(user: User, path: RequestPath): Lane | undefined {
  const { resource = '', namespace } = path.type === 'resource' ? path : {};
  if (nodeNameOf(user) !== undefined)
    // Tenants' tasks cause events on all nodes at once. Agents use transactions only to batch events.
    return resource === names.Event.plural || resource === 'transactions' ? 'event' : 'system';
  const isClusterLease =
    resource === names.Lease.plural && (namespace === systemNamespace || namespace === nodeLeaseNamespace);
  return isClusterLease ? 'system' : undefined;
}

/** A large list or a watch costs the server until its last byte, so the slot is held until then. */
async function holdUntilSent(
  release: () => void,
  request: ApiRequest,
  handle: Handler,
): Promise<ApiResponse> {
  let response: ApiResponse;
  try {
    response = await handle();
  } catch (error) {
    release();
    throw error;
  }
  onResponseEnd(request, response, release);
  return response;
}
