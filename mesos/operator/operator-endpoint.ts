/** Handles `POST /api/v1`, the Mesos operator API, in JSON or protobuf. */
import { parseMesosJson } from '../../client/mesos/json.ts';
import { type Coding, decodeMessage, encodeMessage } from '../../client/mesos/wire.ts';
import { messageOf } from '../../lib/errors.ts';
import { type MesosAnswer, type MesosRequest, Refusal } from '../http/answer.ts';
import { acceptedCoding, codingOf } from '../http/media-type.ts';
import { answerCall, type OperatorCall } from './calls.ts';
import { EventFeed } from './event-feed.ts';
import type { MasterView } from './master-view.ts';

export async function answerOperator(request: MesosRequest, master: MasterView): Promise<MesosAnswer> {
  if (request.method !== 'POST')
    throw new Refusal(405, `Expecting one of { 'POST' }, but received '${request.method}'`, {
      allow: 'POST',
    });
  const call = readCall(request.body, codingOf(request));
  const coding = acceptedCoding(request);
  const headers = { 'content-type': coding };
  if (call.type === 'SUBSCRIBE') return { status: 200, headers, body: new EventFeed(master, coding) };
  const response = await answerCall(master, call);
  if (!response) return { status: 202 };
  return { status: 200, headers, body: encodeMessage('master.Response', coding, response) };
}

function readCall(body: Buffer, coding: Coding): OperatorCall {
  const said = coding === 'application/json' ? readJson(body) : undefined;
  // Most JSON calls skip schema validation and may omit required fields. Maintenance calls are validated,
  // because parts of them are stored verbatim.
  if (said && !String(said.type).endsWith('_MAINTENANCE') && !said.update_maintenance_schedule) return said;
  try {
    return decodeMessage('master.Call', coding, body) as OperatorCall;
  } catch (error) {
    throw new Refusal(400, `Failed to parse body into Call protobuf: ${messageOf(error)}`);
  }
}

function readJson(body: Buffer): OperatorCall {
  try {
    const call = parseMesosJson(body.toString());
    if (typeof call === 'object' && call !== null) return call as OperatorCall;
  } catch (error) {
    throw new Refusal(400, `Failed to parse body into JSON: ${messageOf(error)}`);
  }
  throw new Refusal(400, 'Failed to parse body into Call protobuf: Expecting a JSON object');
}
