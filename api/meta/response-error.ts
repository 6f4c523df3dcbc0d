/** Reads the error in an HTTP response of an API server or a node agent. */
import type { IncomingMessage } from 'node:http';
import { isJsonObject, tryParseJson } from '../../lib/json.ts';
import { ApiError } from './api-error.ts';

const maxErrorBytes = 64 * 1024;

/** The body is normally a v1.Status. Otherwise, the reason follows from the HTTP status code. */
export async function responseError(response: IncomingMessage, sender: string): Promise<ApiError> {
  let text = '';
  for await (const chunk of response) {
    text += String(chunk);
    if (text.length > maxErrorBytes) break;
  }
  const [status, code] = [tryParseJson(text), response.statusCode ?? 500];
  const message = text.slice(0, 1000) || `${sender} responded with HTTP status ${code}`;
  return ApiError.fromStatus(isJsonObject(status) ? (status as object) : { message }, code);
}
