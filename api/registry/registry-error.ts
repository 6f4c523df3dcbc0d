/**
 * Converts an error response from a registry or token service to an ApiError that includes the server's
 * message.
 */
import type { IncomingMessage } from 'node:http';
import { parseBoundedJson } from '../../lib/bounded-reader.ts';
import { ApiError, type Reason } from '../meta/api-error.ts';
import { readBody } from '../meta/bounded-body.ts';

const maxErrorBytes = 16 * 1024;

const reasonsByStatus: Record<number, Reason> = {
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'NotFound',
  429: 'TooManyRequests',
};

/** The server responded with an error status. */
export class RegistryResponseError extends ApiError {}

export async function registryError(response: IncomingMessage, who: string): Promise<ApiError> {
  const { statusCode = 0 } = response;
  const reason = reasonsByStatus[statusCode] ?? 'ServiceUnavailable';
  const serverMessage = firstError(await readBody(response, maxErrorBytes).catch(() => Buffer.alloc(0)));
  return new RegistryResponseError(
    reason,
    `${who}: ${statusCode} ${serverMessage ?? response.statusMessage ?? ''}`.trim(),
  );
}

function firstError(body: Buffer): string | undefined {
  try {
    const { code, message } = parseBoundedJson<{ errors: [Record<string, string>] }>(body).errors[0];
    return `${code}: ${message}`.slice(0, 300);
  } catch {
    return undefined;
  }
}
