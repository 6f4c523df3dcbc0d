/** Parses and validates the request that a button of the dashboard sends. */
import { ApiError } from '../../api/meta/api-error.ts';

export interface ActionRequest {
  /** The name of the action, such as `restart`. */
  action: string;
  /** The object to act on, such as `job/web`. */
  target: string;
  namespace?: string;
  replicas?: number;
  /** Whether a drain also evicts tasks that no controller would recreate. */
  force?: boolean;
}

export const maxActionBytes = 10_000;

/** Parses the request body. Throws ApiError BadRequest if it is invalid. */
export function readAction(text: string): ActionRequest {
  const { action, target, namespace, replicas, force } = fieldsIn(text);
  const isName = (value: unknown): value is string =>
    typeof value === 'string' && /^[\w.-]{1,253}$/.test(value);
  if (!isName(action)) throw invalid('action', 'must be an action name, such as restart');
  if (typeof target !== 'string' || !/^[a-z]+\/[\w.-]{1,253}$/.test(target))
    throw invalid('target', 'must have the form TYPE/NAME, such as job/web');
  if (namespace !== undefined && !isName(namespace))
    throw invalid('namespace', 'must be a valid namespace name');
  const isCount = Number.isSafeInteger(replicas) && (replicas as number) >= 0;
  if (replicas !== undefined && !isCount) throw invalid('replicas', 'must be a non-negative integer');
  if (force !== undefined && typeof force !== 'boolean') throw invalid('force', 'must be true or false');
  return {
    action,
    target,
    ...(namespace === undefined ? {} : { namespace }),
    ...(isCount ? { replicas: replicas as number } : {}),
    ...(force ? { force } : {}),
  };
}

/** Parses a request body as a JSON object. Throws ApiError BadRequest if it is anything else. */
export function fieldsIn(text: string): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === 'object' && value !== null && !Array.isArray(value))
      return value as Record<string, unknown>;
  } catch {
    // Ignore the parse error. The BadRequest error below also covers invalid JSON.
  }
  throw new ApiError('BadRequest', 'the request body must be a JSON object');
}

export function invalid(field: string, rule: string): ApiError {
  return new ApiError('BadRequest', `${field}: ${rule}`, {
    causes: [{ field, message: rule, reason: 'FieldValueInvalid' }],
  });
}
