/** Converts a node agent's error responses and connection failures into ApiErrors. */
import type { IncomingMessage } from 'node:http';
import { ApiError } from '../../meta/api-error.ts';

const maxErrorBytes = 64 * 1024;

export function unreachable({ host }: URL, error: Error): ApiError {
  return new ApiError(
    'ServiceUnavailable',
    `the node agent at ${host} cannot be reached: ${error.message}`,
    {},
    error,
  );
}

/**
 * Converts a node agent's error response into an ApiError. The body is normally a v1.Status; otherwise the
 * error is derived from the HTTP status code.
 */
export async function agentError(response: IncomingMessage): Promise<ApiError> {
  let text = '';
  for await (const chunk of response) {
    text += String(chunk);
    if (text.length > maxErrorBytes) break;
  }
  const code = response.statusCode ?? 500;
  try {
    return ApiError.fromStatus(JSON.parse(text) as object, code);
  } catch {
    return ApiError.fromStatus(
      { message: text.slice(0, 1000) || `the node agent responded with HTTP status ${code}` },
      code,
    );
  }
}
