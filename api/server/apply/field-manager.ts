/**
 * Determines the field manager and apply options of a request. The manager comes from the `fieldManager`
 * query parameter, or else from the User-Agent.
 */
import { apiVersionOf } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { flagOf } from '../../meta/query-values.ts';
import type { Verb } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import type { Author } from '../writes/versions.ts';
import type { Manager } from './managed-fields.ts';

const maxLength = 128;

/**
 * Returns the field manager of a create, update or non-apply patch. Throws ApiError Invalid if its name is
 * invalid.
 */
export function updateManager(call: Call): Manager {
  const name = givenManager(call) || managerOfUserAgent(call.request.headers['user-agent'] ?? '');
  return managerOf(call, name, 'Update');
}

/**
 * Returns the field manager of a server-side apply. Throws ApiError Invalid if the `fieldManager` parameter
 * is missing or invalid.
 */
export function applyManager(call: Call): Manager {
  const name = givenManager(call);
  if (name === '') throw badOption('patch', 'fieldManager', 'Required value: is required for apply patch');
  return managerOf(call, name, 'Apply');
}

/**
 * Returns the author of a write, which is saved in the object's change history. Returns undefined for a
 * status write, because the history omits status writes. Throws ApiError Invalid if the field manager is
 * invalid.
 */
export function authorOf(call: Call): Author | undefined {
  const { user, verb, path, backend } = call;
  const manager = verb.startsWith('delete') ? undefined : updateManager(call).manager;
  if (path.subresource === 'status') return undefined;
  return { user: user.name, manager, nowMs: backend.clock.now() };
}

/** Throws ApiError Invalid if the `force` parameter is set. It is only meaningful for an apply patch. */
export function refuseForce(query: URLSearchParams): void {
  if (query.has('force'))
    throw badOption('patch', 'force', 'Forbidden: may not be specified for non-apply patch');
}

export function isForced(query: URLSearchParams): boolean {
  return flagOf(query, 'force');
}

function managerOf({ served, path }: Call, manager: string, operation: Manager['operation']): Manager {
  const { subresource } = path;
  return {
    manager,
    operation,
    apiVersion: apiVersionOf(served.kind),
    ...(subresource === undefined ? {} : { subresource }),
  };
}

function givenManager({ query, verb }: Call): string {
  const name = query.get('fieldManager') ?? '';
  if (name.length > maxLength)
    throw badOption(verb, 'fieldManager', `Too long: may not be longer than ${maxLength}`);
  if (!isPrintable(name))
    throw badOption(verb, 'fieldManager', 'Invalid value: should only contain printable characters');
  return name;
}

/**
 * Derives a field manager name from a User-Agent. For example, `kubectl/v1.33.0 (linux/amd64) …` gives
 * `kubectl`.
 */
function managerOfUserAgent(userAgent: string): string {
  const [name = ''] = userAgent.split('/', 1);
  const printable = isPrintable(name) ? name : [...name].filter(isPrintable).join('');
  return printable.slice(0, maxLength) || 'unknown';
}

function isPrintable(text: string): boolean {
  return !/[\p{C}\p{Zl}\p{Zp}]/u.test(text);
}

const optionsOf: Partial<Record<Verb, string>> = { create: 'CreateOptions', update: 'UpdateOptions' };

/**
 * Returns the error for an invalid request option, with the same message and status code (422) as Kubernetes.
 */
function badOption(verb: Verb, field: string, problem: string): ApiError {
  const kind = optionsOf[verb] ?? 'PatchOptions';
  return new ApiError('Invalid', `${kind}.meta.k8s.io "" is invalid: ${field}: ${problem}`, {
    group: 'meta.k8s.io',
    kind,
    causes: [{ field, message: problem, reason: 'FieldValueInvalid' }],
  });
}
