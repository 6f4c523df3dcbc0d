/** Errors for requests with an unknown path or an unsupported method. */
import { ApiError } from '../../meta/api-error.ts';

export function noSuchResource(): ApiError {
  return new ApiError('NotFound', 'the server could not find the requested resource');
}

export function methodNotAllowed(method: string): ApiError {
  return new ApiError(
    'MethodNotAllowed',
    `the server does not allow ${method.slice(0, 20)} on the requested resource`,
  );
}
