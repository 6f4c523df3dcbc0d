/**
 * `/ui`: the dashboard is a process beside this one, without rights of its own (docs/design/0047). Anybody may ask it; it
 * comes back here with the token of who looks.
 */
import { connect } from 'node:net';
import { ApiError } from '../../meta/api-error.ts';
import type { ApiRequest, ApiResponse } from '../http/request.ts';
import { passOn } from '../verbs/proxied-request.ts';

export const dashboardPath = '/ui';

export function isDashboardPath(rawPath: string): boolean {
  return rawPath === dashboardPath || rawPath.startsWith(`${dashboardPath}/`);
}

/** Throws ApiError NotFound without a `socket`, ServiceUnavailable when nobody listens there. */
export async function passToDashboard(request: ApiRequest, socket: string | undefined): Promise<ApiResponse> {
  if (socket === undefined)
    throw new ApiError('NotFound', "this server has no dashboard beside it: 'gantry dashboard' shows one");
  const path = request.url.slice(dashboardPath.length);
  // The pages name their files and questions relative to it.
  if (!path.startsWith('/'))
    return { status: 308, headers: { location: `${dashboardPath}/` }, body: Buffer.alloc(0) };
  const { authorization = '', 'accept-encoding': encodings = '' } = request.headers;
  return passOn(request, {
    prefix: '',
    path,
    isSecure: false,
    headers: { authorization, 'accept-encoding': encodings },
    connect: async () => connect(socket),
  });
}
