/** Converts a node agent's error responses and connection failures into ApiErrors. */
import type { IncomingMessage } from 'node:http';
import { ApiError } from '../../meta/api-error.ts';
import { responseError } from '../../meta/response-error.ts';

export function unreachable({ host }: URL, error: Error): ApiError {
  return new ApiError(
    'ServiceUnavailable',
    `the node agent at ${host} cannot be reached: ${error.message}`,
    {},
    error,
  );
}

export const agentError = (response: IncomingMessage): Promise<ApiError> =>
  responseError(response, 'the node agent');
