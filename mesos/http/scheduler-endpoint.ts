/**
 * Handles `POST /api/v1/scheduler`: decodes and validates a scheduler's call and passes it to the master.
 * Results are delivered on the scheduler's event stream, so the response only confirms that the call was
 * accepted.
 */
import { randomUUID } from 'node:crypto';
import { asApiError } from '../../api/meta/api-error.ts';
import type { SchedulerCall, SchedulerEvent } from '../../client/mesos/messages.ts';
import { decodeMessage, encodeMessage } from '../../client/mesos/wire.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Master } from '../master/master.ts';
import type { Session } from '../master/session.ts';
import { RecordStream } from './event-stream.ts';
import { acceptedCoding, codingOf } from './media-type.ts';
import { MesosHttpError, type MesosRequest, type MesosResponse } from './response.ts';
import { schedulerCallProblem } from './scheduler-calls.ts';

const streamIdHeader = 'mesos-stream-id';

export function handleSchedulerRequest(
  request: MesosRequest,
  master: Master,
): Promise<MesosResponse> | MesosResponse {
  if (request.method !== 'POST')
    throw new MesosHttpError(405, `Expecting one of { 'POST' }, but received '${request.method}'`, {
      allow: 'POST',
    });
  const call = readCall(request);
  const problem = schedulerCallProblem(call, request.principal);
  if (problem !== undefined) throw new MesosHttpError(400, `Failed to validate scheduler::Call: ${problem}`);
  return call.type === 'SUBSCRIBE' ? subscribe(request, call, master) : take(request, call, master);
}

function readCall(request: MesosRequest): SchedulerCall {
  const coding = codingOf(request);
  try {
    return decodeMessage('scheduler.Call', coding, request.body) as SchedulerCall;
  } catch (error) {
    throw new MesosHttpError(400, `Failed to parse body into Call protobuf: ${messageOf(error)}`);
  }
}

function subscribe(request: MesosRequest, call: SchedulerCall, master: Master): MesosResponse {
  const coding = acceptedCoding(request);
  if (request.headers[streamIdHeader] !== undefined)
    throw new MesosHttpError(400, "Subscribe calls should not include the 'Mesos-Stream-Id' header");
  const stream = new RecordStream(randomUUID(), (event: SchedulerEvent) =>
    encodeMessage('scheduler.Event', coding, event),
  );
  master.subscribe(call.subscribe!, { stream, principal: request.principal });
  return {
    status: 200,
    headers: { 'content-type': coding, 'mesos-stream-id': stream.id },
    body: stream,
  };
}

function take(
  { headers, principal }: MesosRequest,
  call: SchedulerCall,
  master: Master,
): Promise<MesosResponse> | MesosResponse {
  const id = call.framework_id!.value;
  const { session, framework } = master.speakerOf(id);
  if (!framework) throw new MesosHttpError(400, 'Framework cannot be found');
  const { principal: owner = '' } = framework.spec;
  if (principal !== undefined && principal !== owner)
    throw new MesosHttpError(
      400,
      `Authenticated principal '${principal}' does not match principal '${owner}' set in \`FrameworkInfo\``,
    );
  if (!session) throw new MesosHttpError(403, 'Framework is not subscribed');
  const given = headers[streamIdHeader];
  if (given === undefined)
    throw new MesosHttpError(400, "All non-subscribe calls should include the 'Mesos-Stream-Id' header");
  if (given !== session.stream.id)
    throw new MesosHttpError(
      400,
      `The stream ID '${given}' included in this request didn't match the stream ID currently associated with framework ID ${id}`,
    );
  if (call.update_framework) return update(session, call.update_framework, master);
  master.take(session, call);
  return { status: 202 };
}

/**
 * Handles UPDATE_FRAMEWORK. Unlike for other calls, the HTTP response is sent only after the master has
 * processed the call.
 */
async function update(
  session: Session,
  call: NonNullable<SchedulerCall['update_framework']>,
  master: Master,
): Promise<MesosResponse> {
  try {
    await master.update(session, call);
    return { status: 200 };
  } catch (error) {
    const { reason, message } = asApiError(error);
    throw new MesosHttpError(reason === 'Forbidden' ? 403 : reason === 'Gone' ? 409 : 400, message);
  }
}
