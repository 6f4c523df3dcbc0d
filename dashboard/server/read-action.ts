/** Parses and validates the request that a button of the dashboard sends. */
import { ApiError } from '../../api/meta/api-error.ts';

export interface ActionRequest {
  /** For example `restart`. */
  action: string;
  /** For example `job/web`. */
  target: string;
  namespace?: string;
  replicas?: number;
  /** Also evict tasks that no controller would recreate. */
  force?: boolean;
}

export const mostActionBytes = 10_000;

/** Throws ApiError BadRequest. */
export function readAction(text: string): ActionRequest {
  const { action, target, namespace, replicas, force } = fieldsIn(text);
  const isName = (value: unknown): value is string =>
    typeof value === 'string' && /^[\w.-]{1,253}$/.test(value);
  if (!isName(action)) throw invalid('action', 'want a word such as restart');
  if (typeof target !== 'string' || !/^[a-z]+\/[\w.-]{1,253}$/.test(target))
    throw invalid('target', 'want an object such as job/web');
  if (namespace !== undefined && !isName(namespace)) throw invalid('namespace', 'want its name');
  const isCount = Number.isSafeInteger(replicas) && (replicas as number) >= 0;
  if (replicas !== undefined && !isCount) throw invalid('replicas', 'want a whole number, 0 or more');
  if (force !== undefined && typeof force !== 'boolean') throw invalid('force', 'want true or false');
  return {
    action,
    target,
    ...(namespace === undefined ? {} : { namespace }),
    ...(isCount ? { replicas: replicas as number } : {}),
    ...(force ? { force } : {}),
  };
}

/** Of a body. Throws ApiError BadRequest. */
export function fieldsIn(text: string): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === 'object' && value !== null && !Array.isArray(value))
      return value as Record<string, unknown>;
  } catch {
    // Said below, as for other texts that are no object.
  }
  throw new ApiError('BadRequest', 'want an object in JSON');
}

export function invalid(field: string, rule: string): ApiError {
  return new ApiError('BadRequest', `${field}: ${rule}`, {
    causes: [{ field, message: rule, reason: 'FieldValueInvalid' }],
  });
}
