/**
 * The node agent's HTTP routes for Mesos framework messages, which the API server relays. `GET /messages/…`
 * streams the messages from an executor, and `POST /messages/…` sends a message to an executor.
 */
import type { ServerResponse } from 'node:http';
import { json } from 'node:stream/consumers';
import { ApiError } from '../../api/meta/api-error.ts';
import { type HttpRequest, type HttpServer, queryOf } from '../../client/transport/http-server.ts';
import type { Executors } from './executors.ts';

/**
 * The maximum number of bytes that a client may leave unread in the stream of executor messages. While a slow
 * client is at this limit, new messages are dropped.
 */
const maxUnreadBytes = 16 * 1024 * 1024;

export class MessageRequests {
  readonly #executors: Pick<Executors, 'running'>;

  constructor(executors: Pick<Executors, 'running'>) {
    this.#executors = executors;
  }

  /**
   * Registers the HTTP routes that send messages to a Mesos executor and stream messages from it. The `uid`
   * query parameter is the UID of the Task that runs the executor.
   */
  serve(server: HttpServer): void {
    server.post('/messages/*', async (request, reply) => {
      const { data } = Object(await json(request.raw)) as { data?: unknown };
      if (typeof data !== 'string')
        throw new ApiError('BadRequest', 'the message must have a "data" field with a base64 string');
      this.#running(request).send({ type: 'MESSAGE', message: { data } });
      return reply.send();
    });
    server.get('/messages/*', (request, reply) => {
      const { messages } = this.#running(request);
      reply.hijack();
      pass(messages, reply.raw);
    });
  }

  #running(request: HttpRequest): ReturnType<Executors['running']> {
    return this.#executors.running(queryOf(request).get('uid') ?? '');
  }
}

/** Streams the executor's messages to the response as JSON lines until the connection closes. */
function pass(messages: ReturnType<Executors['running']>['messages'], response: ServerResponse): void {
  response.writeHead(200, { 'content-type': 'application/json' });
  response.flushHeaders();
  const leave = messages.listen((data) => {
    if (response.writableLength < maxUnreadBytes) response.write(`${JSON.stringify({ data })}\n`);
  });
  response.once('close', leave);
}
