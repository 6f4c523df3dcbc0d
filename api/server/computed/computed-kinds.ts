/**
 * A kind that is computed on request rather than stored; currently only ComponentStatus. It is read and
 * watched with the same verbs as stored kinds.
 */

import { componentStatusKind } from '../../kinds/control-plane/component-status.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { Verb } from '../access/authorize.ts';
import type { ResourcePath } from '../http/request-path.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import { compileSchema } from '../schema/schema.ts';

interface ComputedKind extends ServedKind {
  /** The error returned for a verb that the kind does not support, such as a write. */
  refusal: ApiError;
}

const readVerbs = ['get', 'list', 'watch'];

/**
 * Some kinds, such as ComponentStatus, are generated on each read instead of being stored. If the request
 * path refers to one of them, returns that kind. Otherwise returns undefined. Throws ApiError
 * MethodNotAllowed if the kind does not support the verb.
 */
export function computedKind({ group, version, resource }: ResourcePath, verb: Verb): ServedKind | undefined {
  const computed = kinds.get(`${group}/${version}/${resource}`);
  if (!computed) return undefined;
  if (!(computed.kind.verbs ?? readVerbs).includes(verb)) throw computed.refusal;
  return computed;
}

const kinds = new Map<string, ComputedKind>();
add(componentStatusKind, new ApiError('MethodNotAllowed', 'component statuses can only be read'));

function add(kind: AnyKind, refusal: ApiError): void {
  const schema = compileSchema(kind.schema);
  kinds.set(`${kind.group}/${kind.version}/${kind.plural}`, { kind, schema, refusal });
}
