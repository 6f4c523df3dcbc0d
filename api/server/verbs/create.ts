/**
 * Handles create requests: decodes, defaults, validates and admits the object, then stores it in one
 * transaction.
 */

import { ApiError, hasReason } from '../../meta/api-error.ts';
import { generatedName } from '../../meta/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { turnFor } from '../access/request-turns.ts';
import { admit, admitAt } from '../admission/admission.ts';
import { type Review, reviewOf } from '../admission/reviews/review.ts';
import { needsAllocation } from '../admission/service-address.ts';
import { authorOf } from '../apply/field-manager.ts';
import { followsKubernetes, setOwnerships, type Track, trackerOf } from '../apply/tracking.ts';
import { dataTaskGuard } from '../binding/data-task-guard.ts';
import { placementOf } from '../binding/placement.ts';
import type { Call } from '../call.ts';
import { writeParameters } from '../http/parameters.ts';
import type { ApiResponse } from '../http/request.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { isOwnKind } from '../objects/field-validation.ts';
import { stampObject, startObject } from '../objects/object-lifecycle.ts';
import { fillDefaults, objectOf, validateObject, warningsOf } from '../objects/object-validation.ts';
import { keepHiddenState } from '../responses/hidden-state.ts';
import { objectResponse } from '../responses/object-response.ts';
import { isTakenClaim } from '../writes/claims.ts';
import { bothGuards } from '../writes/disruption-guard.ts';
import { objectBody } from './body.ts';

const maxAttempts = 8;

export async function createObject(call: Call): Promise<ApiResponse> {
  const draft = objectBody(call);
  return createDraft(call, draft, trackerOf(draft));
}

export async function createDraft(call: Call, draft: AnyObject, track: Track): Promise<ApiResponse> {
  const { dryRun } = writeParameters(call.query);
  call.audit.dryRun = dryRun;
  if (typeof draft.metadata.name === 'string') call.audit.name = draft.metadata.name;
  startObject(call.served.kind, draft);
  settleNamespace(call, draft);
  keepHiddenState(call, draft);
  const preparing = admitAt('prepare', call, { object: draft });
  if (preparing) await preparing;
  const review = reviewOf(call, 'CREATE', { name: draft.metadata.name });
  const { wanted, ...tracking } = review
    ? await changedBy(review, call, { draft, track })
    : { wanted: draft, track };
  const generated = !wanted.metadata.name && !!wanted.metadata.generateName;
  for (let attempt = 1; ; attempt++) {
    // Queue for the tenant's share of the event loop again, because waiting for the cache or a webhook gave it up.
    const { backend, user, path, request } = call;
    const turn = turnFor(backend.turns, { user, namespace: path.namespace, bytes: request.body.length });
    if (turn) await turn;
    try {
      const created = await create(call, wanted, { generated, dryRun, review, ...tracking });
      return objectResponse(
        call,
        dryRun && !isOwnKind(call.served.kind) ? withoutVersion(created) : created,
        201,
      );
    } catch (error) {
      // Retry if the API server picked a name, IP address or port for this object, and a concurrent request
      // took it first.
      const isCollision =
        (generated && hasReason(error, 'AlreadyExists')) ||
        (isTakenClaim(error) && needsAllocation(call.served.kind, wanted));
      if (!isCollision || attempt === maxAttempts) throw error;
    }
  }
}

/** A dry run stores nothing, so a client must not get a resourceVersion that it could watch from or send back. */
function withoutVersion(created: CachedObject): CachedObject {
  const object = created.parse();
  delete object.metadata.resourceVersion;
  return new CachedObject(created.key, created.revision, Buffer.from(JSON.stringify(object)));
}

/** Runs a step that applies defaults, and restores the annotation that admission checked or a mutating webhook set. */
function keepingAdmitted(
  { served }: Call,
  object: AnyObject,
  step: (served: Call['served'], object: AnyObject) => void,
): void {
  const key = served.kind.strategy.admittedAnnotation;
  const value = key && object.metadata.annotations?.[key];
  step(served, object);
  if (key && value !== undefined)
    object.metadata.annotations = { ...object.metadata.annotations, [key]: value };
}

/**
 * Runs the mutating policies and webhooks on a new object. Their output is untrusted, so it is checked and
 * pruned in the same way as a client's request body. Also returns the `track` function for the changed object.
 */
async function changedBy(
  review: Review,
  call: Call,
  { draft, track }: { draft: AnyObject; track: Track },
): Promise<{ wanted: AnyObject; track: Track }> {
  const { served } = call;
  keepingAdmitted(call, draft, fillDefaults);
  const owners = followsKubernetes(call) ? track(call, draft) : undefined;
  void admitAt('beforeWebhooks', call, { object: draft });
  const changed = objectOf(served, await review.change(draft));
  served.schema.prune(changed);
  startObject(served.kind, changed);
  settleNamespace(call, changed);
  return { wanted: changed, track: owners ? () => owners : track };
}

interface CreateOptions {
  generated: boolean;
  dryRun: boolean;
  track: Track;
  review: Review | undefined;
}

async function create(
  call: Call,
  draft: AnyObject,
  { generated, dryRun, track, review }: CreateOptions,
): Promise<CachedObject> {
  const { backend, served } = call;
  const { clock, random } = backend;
  const object: AnyObject = { ...draft, metadata: { ...draft.metadata } };
  if (generated) object.metadata.name = generatedName(object.metadata.generateName ?? '', random);
  if (generated) call.audit.name = object.metadata.name;
  try {
    keepingAdmitted(call, object, validateObject);
  } catch (error) {
    throw review ? review.explain(error) : error;
  }
  const owners = followsKubernetes(call) ? track(call, object) : undefined;
  admit(call, object);
  const verifying = admitAt('verify', call, { object });
  if (verifying) await verifying;
  stampObject(object, { nowMs: clock.now(), random });
  served.kind.strategy.identify?.(object);
  void admitAt('identified', call, { object });
  await review?.check(object);
  call.warnings.push(...warningsOf(served, object));
  const { kind } = served;
  setOwnerships(kind, object, owners ?? track(call, object));
  const place = placementOf(call, object);
  return backend.quotas.keep({ kind, object }, (quotaGuard) => {
    const guard = bothGuards(quotaGuard, dataTaskGuard(call, object));
    return backend.objects.create(kind, object, {
      dryRun,
      author: authorOf(call),
      user: call.user,
      ...(guard ? { guard } : {}),
      ...(place ? { place } : {}),
    });
  });
}

/** Sets the object's namespace from the URL. Throws BadRequest if the body names a different namespace. */
function settleNamespace({ served, path }: Call, draft: AnyObject): void {
  const { namespace } = draft.metadata;
  if (namespace && namespace !== path.namespace && served.kind.namespaced)
    throw new ApiError(
      'BadRequest',
      'the namespace of the provided object does not match the namespace sent on the request',
    );
  if (path.namespace !== undefined) draft.metadata.namespace = path.namespace;
  else if (namespace === '') delete draft.metadata.namespace;
}
