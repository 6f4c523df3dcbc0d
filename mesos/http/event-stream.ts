/**
 * The response to SUBSCRIBE: a RecordIO stream of events that lasts until either side closes the connection.
 */
import type { SchedulerEvent } from '../../client/mesos/messages.ts';
import { encodeRecord } from '../../client/mesos/record-io.ts';
import type { EventStream } from '../master/session.ts';
import type { Connection, ResponseStream } from './response.ts';

export class RecordStream implements EventStream, ResponseStream {
  readonly id: string;
  readonly #encode: (event: SchedulerEvent) => Buffer;
  /**
   * Encoded events that were sent before the HTTP connection was attached to this stream. They are buffered
   * until then.
   */
  #waiting: Buffer[] = [];
  #connection: Connection | undefined;
  #isOver = false;
  readonly #listeners: (() => void)[] = [];

  constructor(id: string, encode: (event: SchedulerEvent) => Buffer) {
    this.id = id;
    this.#encode = encode;
  }

  send(event: SchedulerEvent): void {
    if (this.#isOver) return;
    const record = encodeRecord(this.#encode(event));
    if (this.#connection) this.#connection.write(record);
    else this.#waiting.push(record);
  }

  end(): void {
    this.#connection?.end();
    this.#close();
  }

  onClose(closed: () => void): void {
    if (this.#isOver) closed();
    else this.#listeners.push(closed);
  }

  connect(connection: Connection): void {
    this.#connection = connection;
    for (const record of this.#waiting.splice(0)) connection.write(record);
    if (this.#isOver) connection.end();
    else connection.onClose(() => this.#close());
  }

  #close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    for (const closed of this.#listeners.splice(0)) closed();
  }
}
