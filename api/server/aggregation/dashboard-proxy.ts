/**
 * The API server proxies requests under this URL path to the dashboard. The dashboard is a separate process
 * with no permissions of its own (docs/design/0047). The API server does not authenticate the proxied
 * requests. Instead, the dashboard calls the API with the token of the logged-in user.
 */
import { connect } from 'node:net';
import { ApiError } from '../../meta/api-error.ts';
import type { ApiRequest, ApiResponse } from '../http/request.ts';
import { forwardRequest } from '../verbs/proxied-request.ts';

export const dashboardPath = '/ui';

export function isDashboardPath(rawPath: string): boolean {
  return rawPath === dashboardPath || rawPath.startsWith(`${dashboardPath}/`);
}

/**
 * Proxies a request to the dashboard's Unix socket. Throws ApiError NotFound if no socket is configured, and
 * ServiceUnavailable if the dashboard is not listening.
 */
export async function proxyToDashboard(
  request: ApiRequest,
  socket: string | undefined,
): Promise<ApiResponse> {
  if (socket === undefined)
    throw new ApiError(
      'NotFound',
      "this API server has no dashboard configured; run 'gantry dashboard' to start one",
    );
  const path = request.url.slice(dashboardPath.length);
  // Redirect `/ui` to `/ui/`, because the dashboard uses relative URLs for its assets and API calls.
  if (!path.startsWith('/'))
    return { status: 308, headers: { location: `${dashboardPath}/` }, body: Buffer.alloc(0) };
  const { authorization = '', 'accept-encoding': encodings = '' } = request.headers;
  return forwardRequest(request, {
    prefix: '',
    path,
    isSecure: false,
    headers: { authorization, 'accept-encoding': encodings },
    connect: async () => connect(socket),
  });
}
