/** Requests and answers of Mesos' API, apart from sockets: so that all of it can be tested without any. */

export interface MesosRequest {
  method: string;
  /** Without the query. */
  path: string;
  query?: URLSearchParams;
  /** Names in lower case. */
  headers: Readonly<Record<string, string | undefined>>;
  body: Buffer;
  /** As whom the caller has logged in; undefined where nobody has to. */
  principal?: string;
}

export interface MesosAnswer {
  status: number;
  headers?: Readonly<Record<string, string>>;
  /** A stream goes on until either side ends it. */
  body?: string | Buffer | AnswerStream;
}

/** What is written to a caller who stays. */
export interface AnswerStream {
  /** Called once, when the head of the answer is out. */
  connect(connection: Connection): void;
}

export interface Connection {
  write(record: Buffer): void;
  /** After what was written before. */
  end(): void;
  /** Calls back once, when the connection is over for whatever reason; at once if it is already. */
  onClose(closed: () => void): void;
}

/** An answer that is no success: Mesos' status code, and its text for people. */
export class Refusal extends Error {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: number, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message);
    this.status = status;
    this.headers = headers;
  }
}
