/**
 * Kinds that are served like others and not stored: component statuses. They are read and watched with the same verbs as all others.
 */

import { componentStatusKind } from '../../kinds/control-plane/component-status.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { Verb } from '../access/authorize.ts';
import type { ResourcePath } from '../http/request-path.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import { compileSchema } from '../schema/schema.ts';

interface ComputedKind extends ServedKind {
  /** To whoever writes one. */
  refusal: ApiError;
}

const readVerbs = ['get', 'list', 'watch'];

/** Undefined for what nobody knows. Throws ApiError NotFound or MethodNotAllowed, which say what to write instead. */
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
