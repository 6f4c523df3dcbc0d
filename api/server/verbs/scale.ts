/**
 * Handles the `scale` subresource (autoscaling/v1 Scale) of scalable kinds. Also handles the `demand`
 * subresource of jobs, which reports incoming traffic so that a job can scale up from zero.
 */

import { durationMs } from '../../../lib/duration.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { forbidden } from '../../kinds/causes.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import type { JobScale } from '../../kinds/jobs/job-scale.ts';
import { desiredTaskCount } from '../../kinds/jobs/job-state.ts';
import type { Job } from '../../kinds/resources.ts';
import { ApiError } from '../../meta/api-error.ts';
import { type AnyObject, timestamp } from '../../meta/object-meta.ts';
import { type Call, keyOfCall } from '../call.ts';
import { decodeJson } from '../http/decode-body.ts';
import { type ApiResponse, jsonResponse } from '../http/request.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { checkPreconditions } from '../objects/object-lifecycle.ts';
import { scaleOf } from '../objects/scale-object.ts';
import { applyPatch } from '../patch/patch.ts';
import { computedResponse } from '../responses/object-response.ts';
import { invalidError } from '../schema/field-errors.ts';
import { jsonBody } from './body.ts';
import { readObject } from './get.ts';
import { changeObject } from './update.ts';

export async function getScale(call: Call): Promise<ApiResponse> {
  return scaleResponse(call, await readObject(call));
}

export async function updateScale(call: Call): Promise<ApiResponse> {
  const body = jsonBody(call);
  return changeScale(call, () => body);
}

export async function patchScale(call: Call): Promise<ApiResponse> {
  const { request, served } = call;
  const patch = decodeJson(request.body);
  return changeScale(call, (scale) =>
    applyPatch(request.headers['content-type'] ?? '', patch, scale, served.kind),
  );
}

async function changeScale(call: Call, propose: (scale: AnyObject) => unknown): Promise<ApiResponse> {
  const { kind } = call.served;
  const { object } = await changeObject(call, (stored) => {
    const proposed = propose(scaleOf(kind, stored));
    const { replicas, preconditions } = readScale(call, proposed);
    checkPreconditions(kind, stored, preconditions);
    return withReplicas(kind, stored, replicas);
  });
  return scaleResponse(call, object);
}

/**
 * Returns the object with a new replica count. Throws ApiError Invalid if the object cannot be scaled
 * manually.
 */
export function withReplicas(kind: AnyKind, stored: AnyObject, replicas: number): AnyObject {
  const refusal = kind.scale!.refusal?.(stored);
  if (refusal === undefined) return kind.scale!.withReplicas(stored, replicas);
  throw invalidError(kind, stored.metadata.name, [forbidden('spec.replicas', refusal)]);
}

export function scaleResponse({ served: { kind }, request }: Call, object: CachedObject): ApiResponse {
  return computedResponse(request, scaleOf(kind, object.parse()));
}

export function readScale(
  { served: { kind }, path }: Call,
  scale: unknown,
): { replicas: number; preconditions: { uid?: string; resourceVersion?: string } } {
  if (!isJsonObject(scale) || !isJsonObject(scale['spec'] ?? {}) || !isJsonObject(scale['metadata'] ?? {}))
    throw new ApiError('BadRequest', 'the body of the request must be an autoscaling/v1 Scale object');
  const replicas = (scale['spec'] as Record<string, unknown> | undefined)?.['replicas'] ?? 0;
  if (!Number.isSafeInteger(replicas) || (replicas as number) < 0) {
    const message = `Invalid value: ${JSON.stringify(replicas)}: must be a whole number, 0 or more`;
    throw invalidError(kind, path.name ?? '', [
      { field: 'spec.replicas', message, reason: 'FieldValueInvalid' },
    ]);
  }
  return { replicas: replicas as number, preconditions: (scale['metadata'] ?? {}) as { uid?: string } };
}

/**
 * Handles POST jobs/{name}/demand. Node agents and ingress proxies send this request when a client tries to
 * reach the job's tasks. For a job with `scale.min: 0`, it makes the autoscaler scale the job up from zero
 * and keep it running. The request has no data. Only the approximate time of the latest request is recorded
 * in the job. Throws ApiError NotFound.
 */
export async function noteDemand(call: Call): Promise<ApiResponse> {
  const nowMs = call.backend.clock.now();
  const known = call.backend.cache.kind(call.served.kind).get(keyOfCall(call))?.parse<Job>();
  if (!known || shouldRecordDemand(known, nowMs))
    await changeObject(call, (stored) => {
      const job = stored as Job;
      return shouldRecordDemand(job, nowMs) ? withDemand(job, nowMs) : job;
    });
  return jsonResponse(201, { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Success', code: 201 });
}

/**
 * Returns whether to update `lastDemandTime`, the last time that a client tried to reach a job that can scale
 * to zero. Many nodes report this demand constantly. To limit writes, the field is updated only if it differs
 * from the current time by more than a fifth of the job's `idleAfter`. A difference in either direction
 * counts, in case the clock has moved backward.
 */
function shouldRecordDemand({ spec: { scale }, status }: Job, nowMs: number): boolean {
  if (!scale || scale.min > 0) return false;
  const { lastDemandTime } = status.scale ?? {};
  return lastDemandTime === undefined || Math.abs(nowMs - Date.parse(lastDemandTime)) > precisionMs(scale);
}

function precisionMs({ idleAfter }: JobScale): number {
  return (durationMs(idleAfter) ?? 0) / 5;
}

function withDemand(job: Job, nowMs: number): Job {
  const before = job.status.scale ?? { replicas: desiredTaskCount(job) };
  return { ...job, status: { ...job.status, scale: { ...before, lastDemandTime: timestamp(nowMs) } } };
}
