/** A minimal Mesos framework scheduler that benchmarks use to launch tasks through a master. */
import type { Offer, SchedulerEvent, TaskInfo } from '../../client/mesos/messages.ts';
import { RecordReader } from '../../client/mesos/record-io.ts';

const headers = { 'content-type': 'application/json', accept: 'application/json' };

export class MesosScheduler {
  readonly #url: string;
  readonly #onEvent: (event: SchedulerEvent) => void;
  readonly #abort = new AbortController();
  #id = '';
  #streamId = '';

  private constructor(url: string, onEvent: (event: SchedulerEvent) => void) {
    this.#url = `${url}/api/v1/scheduler`;
    this.#onEvent = onEvent;
  }

  /**
   * Resolves once the master has confirmed the subscription. Status updates are acknowledged before `onEvent`
   * is called.
   */
  static async subscribe(url: string, onEvent: (event: SchedulerEvent) => void): Promise<MesosScheduler> {
    const scheduler = new MesosScheduler(url, onEvent);
    await scheduler.#subscribe();
    return scheduler;
  }

  async launch(
    { id, agent_id }: Offer,
    tasks: readonly Partial<TaskInfo>[],
    refuse_seconds = 0,
  ): Promise<void> {
    const task_infos = tasks.map((task) => ({ ...task, agent_id }));
    const operations = [{ type: 'LAUNCH', launch: { task_infos } }];
    await this.#call('ACCEPT', { offer_ids: [id], operations, filters: { refuse_seconds } });
  }

  /** Sends REVIVE, which clears decline filters so that all free resources are offered again. */
  async revive(): Promise<void> {
    await this.#call('REVIVE', {});
  }

  stop(): void {
    this.#abort.abort();
  }

  async #subscribe(): Promise<void> {
    const framework_info = { user: 'root', name: 'bench', failover_timeout: 600 };
    const body = JSON.stringify({ type: 'SUBSCRIBE', subscribe: { framework_info } });
    const response = await fetch(this.#url, { method: 'POST', headers, body, signal: this.#abort.signal });
    if (response.status !== 200) throw new Error(`${response.status} ${await response.text()}`);
    this.#streamId = response.headers.get('mesos-stream-id') ?? '';
    await new Promise<void>((resolve, reject) => {
      this.#listen(response.body!, resolve).catch((error: unknown) => {
        if (!this.#abort.signal.aborted) reject(error);
      });
    });
  }

  async #listen(body: ReadableStream<Uint8Array>, subscribed: () => void): Promise<void> {
    const reader = new RecordReader();
    for await (const chunk of body as unknown as AsyncIterable<Uint8Array>) {
      for (const record of reader.read(Buffer.from(chunk))) {
        const event = JSON.parse(record.toString()) as SchedulerEvent;
        if (event.type === 'SUBSCRIBED') {
          this.#id = event.subscribed.framework_id.value;
          subscribed();
        } else if (event.type === 'UPDATE') await this.#acknowledge(event.update.status);
        this.#onEvent(event);
      }
    }
  }

  async #acknowledge({
    agent_id,
    task_id,
    uuid,
  }: {
    agent_id?: unknown;
    task_id: unknown;
    uuid?: string;
  }): Promise<void> {
    if (uuid !== undefined) await this.#call('ACKNOWLEDGE', { agent_id, task_id, uuid });
  }

  async #call(type: string, part: object): Promise<void> {
    const body = JSON.stringify({ framework_id: { value: this.#id }, type, [type.toLowerCase()]: part });
    const response = await fetch(this.#url, {
      method: 'POST',
      body,
      signal: this.#abort.signal,
      headers: { ...headers, 'mesos-stream-id': this.#streamId },
    });
    const text = await response.text();
    if (response.status !== 202) throw new Error(`${type}: ${response.status} ${text}`);
  }
}
