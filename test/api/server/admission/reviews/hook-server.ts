/** A real HTTPS webhook server on loopback that picks its response by URL path and records the requests. */
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { type TestAuthority, testAuthority } from '../../../../kit/test-authority.ts';

// Untyped JSON, so that tests can read any field.
type Json = ReturnType<typeof JSON.parse>;
type WebhookHandler = (review: Json, response: ServerResponse, request: IncomingMessage) => void;

export interface HookServer {
  url: string;
  /** The base64-encoded CA certificate, for the `caBundle` of a webhook configuration. */
  caBundle: string;
  /** The `request` of each AdmissionReview received, in order. */
  seen: Json[];
  close(): Promise<void>;
}

/** Starts the server. `answers` maps URL paths, without the leading slash, to their handlers. */
export async function startHookServer(
  answers: Readonly<Record<string, WebhookHandler>>,
  authority?: TestAuthority,
): Promise<HookServer> {
  const { authority: own, serving } = authority ?? (await testAuthority());
  const seen: Json[] = [];
  const server = createServer({ cert: serving.certPem, key: serving.keyPem }, async (request, response) => {
    let body = '';
    for await (const chunk of request) body += chunk;
    const review = JSON.parse(body || '{}');
    seen.push(review.request);
    answers[request.url?.split('?')[0]?.slice(1) ?? '']?.(review, response, request);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    caBundle: Buffer.from(own.certPem).toString('base64'),
    seen,
    async close() {
      server.close();
      server.closeAllConnections();
      await once(server, 'close');
    },
  };
}

/**
 * Returns a handler that replies with `response`. `more` adds or overrides top-level fields of the
 * AdmissionReview.
 */
export const respondsWith =
  (response: object, more: object = {}): WebhookHandler =>
  ({ apiVersion, kind, request }, answer) =>
    answer.end(JSON.stringify({ apiVersion, kind, response: { uid: request.uid, ...response }, ...more }));

export const patches = (...operations: object[]): WebhookHandler =>
  respondsWith({
    allowed: true,
    patchType: 'JSONPatch',
    patch: Buffer.from(JSON.stringify(operations)).toString('base64'),
  });
