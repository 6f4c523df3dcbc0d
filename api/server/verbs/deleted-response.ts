/** Builds the response to a request that removed an object. Typed clients decode it, so its kind must be Kubernetes'. */
import { traitsOf } from '../../kinds/names.ts';
import { splitKey, timestamp } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { type ApiResponse, jsonResponse } from '../http/request.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { isOwnKind } from '../objects/field-validation.ts';
import { encodeAtRevision } from '../objects/object-bytes.ts';
import { objectResponse } from '../responses/object-response.ts';

export function deletedResponse(call: Call, object: CachedObject): ApiResponse {
  const { kind } = call.served;
  if (traitsOf(kind).returnedOnDelete)
    return objectResponse(call, kind.strategy.gracePeriodSeconds ? asTerminated(call, object) : object);
  return jsonResponse(200, {
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Success',
    details: {
      name: splitKey(object.key).name,
      ...(kind.group === '' ? {} : { group: kind.group }),
      kind: kind.plural,
      uid: object.read().metadata.uid,
    },
    ...(isOwnKind(kind) && { code: 200 }),
  });
}

/** Shows that the grace period of a Pod is over, also if it needed none. */
function asTerminated({ backend }: Call, object: CachedObject): CachedObject {
  const shown = object.parse();
  if (shown.metadata.deletionTimestamp === undefined) {
    shown.metadata.deletionTimestamp = timestamp(backend.clock.now());
    shown.metadata.generation = (shown.metadata.generation ?? 1) + 1;
  }
  shown.metadata.deletionGracePeriodSeconds = 0;
  return new CachedObject(object.key, object.revision, encodeAtRevision(shown, object.revision));
}
