/**
 * Assigns each request to a lane. A lane is a class of requests with its own concurrency limit (see
 * http/overload.ts). Tenants (ordinary users), administrators and system components never share a lane. Load
 * from tenants therefore cannot lock out administrators or system components
 * (docs/security/tenant-limits.md).
 */
import { names, nodeLeaseNamespace, systemNamespace } from '../../kinds/names.ts';
import type { InFlightLimits, Lane } from '../http/overload.ts';
import type { ApiRequest, ApiResponse } from '../http/request.ts';
import type { RequestPath } from '../http/request-path.ts';
import { onResponseEnd } from '../http/response-completion.ts';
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

/**
 * Applies the concurrency limits to requests. If a limit is reached, each method throws ApiError
 * TooManyRequests instead of calling the request handler.
 */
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
    if (!this.#lanes.hasCapacity(lane, tenant) && isClusterAdmin(user, this.#grants))
      return this.#runPrivileged(limited, 'admin', handle);
    return holdUntilSent(this.#lanes.enter(lane, tenant), request, handle);
  }

  /**
   * Runs a dashboard request under the concurrency limits. The API server proxies `/ui` requests without
   * authenticating them, so the user is unknown. The limits therefore apply per client address.
   */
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

/**
 * Returns the dedicated lane for requests from nodes and for the cluster's own Leases, and undefined for all
 * others. These lanes protect heartbeats and leader election, so that an overloaded server cannot make nodes appear
 * to have failed.
 */
function specialLane(user: User, path: RequestPath): Lane | undefined {
  const { resource = '', namespace } = path.type === 'resource' ? path : {};
  if (nodeNameOf(user) !== undefined)
    // A node's requests for Events get their own concurrency limit, because tenant workloads can make all
    // nodes send Events at once. Node agents use transactions (requests with several writes) only to batch
    // Events, so their transactions count toward the same limit.
    return resource === names.Event.plural || resource === 'transactions' ? 'event' : 'system';
  if (resource !== names.Lease.plural) return undefined;
  if (namespace === systemNamespace) return 'leader';
  return namespace === nodeLeaseNamespace ? 'system' : undefined;
}

/**
 * Runs the handler, and counts the request against its concurrency limit until the response is fully sent.
 * The response to a large list or a watch uses server resources for as long as it is being sent.
 */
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
