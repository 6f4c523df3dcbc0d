/** Handles `POST /api/v1`, the Mesos operator API, in JSON or protobuf. */
import { parseMesosJson } from '../../client/mesos/json.ts';
import { type Coding, decodeMessage, encodeMessage } from '../../client/mesos/wire.ts';
import { messageOf } from '../../lib/errors.ts';
import { acceptedCoding, codingOf } from '../http/media-type.ts';
import { MesosHttpError, type MesosRequest, type MesosResponse } from '../http/response.ts';
import { handleOperatorCall, type OperatorCall } from './calls.ts';
import { EventFeed } from './event-feed.ts';
import type { MasterView } from './master-view.ts';

export async function handleOperatorRequest(
  request: MesosRequest,
  master: MasterView,
): Promise<MesosResponse> {
  if (request.method !== 'POST')
    throw new MesosHttpError(405, `Expecting one of { 'POST' }, but received '${request.method}'`, {
      allow: 'POST',
    });
  const call = readCall(request.body, codingOf(request));
  const coding = acceptedCoding(request);
  const headers = { 'content-type': coding };
  if (call.type === 'SUBSCRIBE') return { status: 200, headers, body: new EventFeed(master, coding) };
  const response = await handleOperatorCall(master, call);
  if (!response) return { status: 202 };
  return { status: 200, headers, body: encodeMessage('master.Response', coding, response) };
}

function readCall(body: Buffer, coding: Coding): OperatorCall {
  const jsonCall = coding === 'application/json' ? readJson(body) : undefined;
  // Most operator API calls in JSON are not validated against the schema, so they may omit required fields.
  // Maintenance calls are validated, because parts of them are stored verbatim.
  if (jsonCall && !String(jsonCall.type).endsWith('_MAINTENANCE') && !jsonCall.update_maintenance_schedule)
    return jsonCall;
  try {
    return decodeMessage('master.Call', coding, body) as OperatorCall;
  } catch (error) {
    throw new MesosHttpError(400, `Failed to parse body into Call protobuf: ${messageOf(error)}`);
  }
}

function readJson(body: Buffer): OperatorCall {
  try {
    const call = parseMesosJson(body);
    if (typeof call === 'object' && call !== null) return call as OperatorCall;
  } catch (error) {
    throw new MesosHttpError(400, `Failed to parse body into JSON: ${messageOf(error)}`);
  }
  throw new MesosHttpError(400, 'Failed to parse body into Call protobuf: Expecting a JSON object');
}
