/**
 * Hides the `stateAnnotations` from clients other than Gantry's own and kubectl. Tools such as OpenTofu take an
 * annotation that they did not write for drift, and remove it.
 *
 * Invariant: a client that does not see these annotations cannot change them. This is no access control, because a
 * client chooses its headers. Admission sees the whole object, and guards the annotations that grant something.
 */

import { isJsonObject } from '../../../lib/json.ts';
import { stateAnnotations } from '../../kinds/health/reported-annotations.ts';
import type { AnyObject, ObjectMeta } from '../../meta/object-meta.ts';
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

/** Returns `object` itself if it has no state. */
export function withoutState(object: AnyObject): AnyObject {
  let others: Record<string, string> | undefined;
  for (const key in object.metadata.annotations)
    if (stateAnnotations.has(key)) delete (others ??= { ...object.metadata.annotations })[key];
  if (!others) return object;
  const metadata: ObjectMeta = { ...object.metadata, annotations: others };
  if (Object.keys(others).length === 0) delete metadata.annotations;
  return { ...object, metadata };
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
  const [sent, stored] = [written.metadata.annotations, old?.metadata.annotations];
  const ignored = Object.keys(sent ?? {}).filter((key) => stateAnnotations.has(key));
  for (const key of ignored)
    if (sent?.[key] !== stored?.[key])
      call.warnings.push(
        `metadata.annotations[${key}]: the value has no effect, because Gantry manages this annotation; remove it`,
      );
  if (ignored.length > 0) written.metadata = withoutState(written).metadata;
  const state = Object.entries(stored ?? {}).filter(([key]) => stateAnnotations.has(key));
  if (state.length > 0)
    written.metadata.annotations = { ...written.metadata.annotations, ...Object.fromEntries(state) };
}
