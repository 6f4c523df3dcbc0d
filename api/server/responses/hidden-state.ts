/**
 * Hides the `stateAnnotations` from clients other than Gantry's own and kubectl. Tools such as OpenTofu take an
 * annotation that they did not write for drift, and remove it.
 *
 * Invariant: a client that does not see these annotations cannot change them. This is no access control, because a
 * client chooses its headers. Admission sees the whole object, and guards the annotations that grant something.
 */

import { isJsonObject } from '../../../lib/json.ts';
import { stateAnnotations } from '../../kinds/health/reported-annotations.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { ApiRequest } from '../http/request.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import { wantsNormalForm } from './negotiate.ts';

interface KindRequest {
  served: ServedKind;
  request: Pick<ApiRequest, 'headers'>;
}

export function hidesState({ served, request }: KindRequest): boolean {
  return (
    served.kind.strategy.hasStateAnnotations === true &&
    wantsNormalForm(request) &&
    !request.headers['user-agent']?.startsWith('kubectl')
  );
}

function stateOf({ metadata }: AnyObject): [key: string, value: string][] {
  return Object.entries(metadata.annotations ?? {}).filter(([key]) => stateAnnotations.has(key));
}

/** Returns `object` itself if it has no state. */
export function withoutState(object: AnyObject): AnyObject {
  if (stateOf(object).length === 0) return object;
  const { annotations = {}, ...metadata } = object.metadata;
  const others = Object.entries(annotations).filter(([key]) => !stateAnnotations.has(key));
  return {
    ...object,
    metadata: others.length > 0 ? { ...metadata, annotations: Object.fromEntries(others) } : metadata,
  };
}

/**
 * Gives `written` the state of `old` if the client does not see it, and warns if the client sent other values. A
 * refusal would break manifests that were exported with kubectl.
 */
export function keepHiddenState(
  call: KindRequest & { warnings: string[] },
  written: AnyObject,
  old?: AnyObject,
): void {
  if (!hidesState(call) || !isJsonObject(written.metadata.annotations ?? {})) return;
  for (const [key, value] of stateOf(written))
    if (value !== old?.metadata.annotations?.[key])
      call.warnings.push(
        `metadata.annotations[${key}]: the value has no effect, because Gantry manages this annotation; remove it`,
      );
  written.metadata = withoutState(written).metadata;
  for (const [key, value] of old ? stateOf(old) : [])
    written.metadata.annotations = { ...written.metadata.annotations, [key]: value };
}
