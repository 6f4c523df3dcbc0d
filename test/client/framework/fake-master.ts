/** A fake Mesos master that a test controls. It serves the Mesos scheduler HTTP API on its own port. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Offer, SchedulerCall, SchedulerEvent, TaskState } from '../../../client/mesos/messages.ts';
import { encodeRecord } from '../../../client/mesos/record-io.ts';
import { eventually } from '../../kit/eventually.ts';
import { listening } from '../../kit/listening.ts';

export class FakeMaster {
  url = '';
  /** The calls received so far, except those that `next` has consumed. */
  readonly calls: SchedulerCall[] = [];
  /** Queued responses that replace the normal response, one per request. */
  readonly refusals: { status: number; headers?: Record<string, string>; body?: string }[] = [];
  /** The Authorization header of the last request. */
  authorization: string | undefined;
  #stream: ServerResponse | undefined;
  #streams = 0;
  #offers = 0;

  static async start(): Promise<FakeMaster> {
    const master = new FakeMaster();
    master.url = `http://${await listening((request, response) => void master.#answer(request, response))}`;
    return master;
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    this.authorization = request.headers.authorization;
    const refusal = this.refusals.shift();
    if (refusal) {
      response.writeHead(refusal.status, refusal.headers).end(refusal.body);
      return;
    }
    const call = JSON.parse(Buffer.concat(chunks).toString()) as SchedulerCall;
    this.calls.push(call);
    if (call.type !== 'SUBSCRIBE') {
      const isRight = request.headers['mesos-stream-id'] === String(this.#streams);
      response.writeHead(isRight ? 202 : 400).end();
      return;
    }
    this.#stream = response;
    response.writeHead(200, { 'mesos-stream-id': String(++this.#streams) });
    const framework_id = call.framework_id ?? { value: 'f1' };
    this.send({ type: 'SUBSCRIBED', subscribed: { framework_id, heartbeat_interval_seconds: 15 } });
  }

  send(event: SchedulerEvent): void {
    this.#stream?.write(encodeRecord(Buffer.from(JSON.stringify(event))));
  }

  /** Closes the event stream cleanly. */
  end(): void {
    this.#stream?.end();
  }

  hangUp(): void {
    this.#stream?.destroy();
  }

  /** Sends an offer and returns its ID. */
  offer(cpus = 4): string {
    const id = `o${++this.#offers}`;
    const offer: Offer = {
      id: { value: id },
      framework_id: { value: 'f1' },
      agent_id: { value: 'n1' },
      hostname: 'n1.example',
      resources: [
        { name: 'cpus', type: 'SCALAR', scalar: { value: cpus } },
        { name: 'mem', type: 'SCALAR', scalar: { value: 1024 } },
        { name: 'ports', type: 'RANGES', ranges: { range: [{ begin: 31_000, end: 31_009 }] } },
      ],
      attributes: [{ name: 'zone', type: 'TEXT', text: { value: 'a' } }],
    };
    this.send({ type: 'OFFERS', offers: { offers: [offer] } });
    return id;
  }

  update(task: string, state: TaskState, uuid: string | undefined = `${task} ${state}`): void {
    const status = { task_id: { value: task }, agent_id: { value: 'n1' }, state };
    this.send({ type: 'UPDATE', update: { status: { ...status, ...(uuid ? { uuid } : {}) } } });
  }

  /** Waits for the next call of the given type and discards the calls before it. */
  next(type: string): Promise<SchedulerCall> {
    return eventually(`the call ${type}`, () => {
      const at = this.calls.findIndex((call) => call.type === type);
      return at < 0 ? undefined : this.calls.splice(0, at + 1)[at];
    });
  }
}
