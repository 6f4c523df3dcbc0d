/** Applies the rules of access/node-restriction.ts to a node's writes. Both functions throw ApiError Forbidden. */

import type { AnyObject } from '../../meta/object-meta.ts';
import { isReferencedFrom, referenceTo, volumeOfKey } from '../access/node-references.ts';
import { nodeDenialReason } from '../access/node-restriction.ts';
import { type Call, forbiddenToNode } from '../call.ts';

export function admitWriteByNode(call: Call, object: AnyObject, old?: AnyObject): void {
  const { user, served, verb, path } = call;
  const refusal = nodeDenialReason(user, served.kind, {
    verb,
    object,
    ...(old ? { old } : {}),
    ...(path.subresource === undefined ? {} : { subresource: path.subresource }),
    isReferenced: (node) => isReferencedFrom(call.backend, node, referenceTo(served.kind, object)),
    volumeOfKey: () => volumeOfKey(call.backend.cache, object.metadata),
  });
  if (refusal) throw forbiddenToNode(call, refusal);
}

export function admitDeletionByNode(call: Call, old: AnyObject): void {
  const refusal = nodeDenialReason(call.user, call.served.kind, {
    verb: call.verb,
    old,
    volumeOfKey: () => volumeOfKey(call.backend.cache, old.metadata),
  });
  if (refusal) throw forbiddenToNode(call, refusal);
}
