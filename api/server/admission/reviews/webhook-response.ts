/**
 * The validated response of an admission webhook that allowed the request. Only a mutating webhook may return
 * a patch.
 */

import { messageOf } from '../../../../lib/errors.ts';
import { isJsonObject, type JsonObject } from '../../../../lib/json.ts';
import { reviewVersions, type Webhook } from '../../../kinds/admission/webhook.ts';
import { ApiError, type Status } from '../../../meta/api-error.ts';
import { decodeExactJson } from '../../http/decode-body.ts';
import { type Operation, requireOperations } from '../../patch/json-patch.ts';

export interface WebhookResponse {
  warnings: string[];
  annotations: Record<string, string>;
  patch: Operation[] | undefined;
}

export const groupName = 'admission.k8s.io';

/**
 * Returns the first of the webhook's `admissionReviewVersions` that this server supports, as an apiVersion.
 */
export function reviewVersionOf({ admissionReviewVersions = [] }: Webhook): string {
  const version = admissionReviewVersions.find((each) => reviewVersions.includes(each)) ?? 'v1';
  return `${groupName}/${version}`;
}

interface WebhookCall {
  webhook: Webhook;
  uid: string;
  mayChange: boolean;
}

/**
 * Validates a webhook's AdmissionReview response. Throws CallFailure if it is malformed, and Denial if the
 * webhook denied the request.
 */
export function readWebhookResponse(
  review: unknown,
  { webhook, uid, mayChange }: WebhookCall,
): WebhookResponse {
  const apiVersion = reviewVersionOf(webhook);
  const { response, ...type } = isJsonObject(review) ? review : {};
  if (type['kind'] !== 'AdmissionReview' || type['apiVersion'] !== apiVersion)
    throw invalid(
      webhook,
      `expected webhook response of ${apiVersion}, Kind=AdmissionReview, got ${String(type['apiVersion'])}, Kind=${String(type['kind'])}`,
    );
  if (!isJsonObject(response)) throw invalid(webhook, 'webhook response was absent');
  const { uid: given = '', allowed, status, warnings, auditAnnotations } = response;
  if (given !== uid && apiVersion.endsWith('/v1'))
    throw invalid(webhook, `expected response.uid=${JSON.stringify(uid)}, got ${JSON.stringify(given)}`);
  const patch = patchOf(webhook, response, mayChange);
  if (allowed !== true) throw denial(webhook, isJsonObject(status) ? status : {});
  return { warnings: textsOf(warnings), annotations: annotationsOf(webhook, auditAnnotations), patch };
}

const maxWarnings = 100;

function textsOf(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((each) => typeof each === 'string').slice(0, maxWarnings) : [];
}

function annotationsOf({ name }: Webhook, value: unknown): Record<string, string> {
  const entries = Object.entries(isJsonObject(value) ? value : {});
  return Object.fromEntries(entries.map(([key, text]) => [`${name}/${key}`, String(text)]));
}

function patchOf(
  webhook: Webhook,
  { patch = '', patchType }: JsonObject,
  mayChange: boolean,
): Operation[] | undefined {
  if (!mayChange) {
    if (patch) throw invalid(webhook, 'validating webhook may not return response.patch');
    if (patchType) throw invalid(webhook, 'validating webhook may not return response.patchType');
    return undefined;
  }
  if (patch && !patchType)
    throw invalid(webhook, 'webhook returned response.patch but not response.patchType');
  if (!patch && patchType)
    throw invalid(webhook, 'webhook returned response.patchType but not response.patch');
  if (!patch) return undefined;
  if (patchType !== 'JSONPatch')
    throw new CallFailure(webhook, `unsupported patch type ${JSON.stringify(patchType)}`);
  try {
    return requireOperations(decodeExactJson(Buffer.from(String(patch), 'base64')));
  } catch (error) {
    throw new CallFailure(webhook, `received undecodable patch in webhook response: ${messageOf(error)}`);
  }
}

/**
 * A webhook call failed or returned an invalid response. The webhook's failurePolicy determines whether the
 * request is rejected.
 */
export class CallFailure extends ApiError {
  constructor({ name }: Pick<Webhook, 'name'>, why: string, cause?: unknown) {
    const message = `failed calling webhook ${JSON.stringify(name)}: ${why}`;
    super(
      'InternalError',
      `Internal error occurred: ${message}`,
      { causes: [{ field: '', message }] },
      cause,
    );
  }
}

function invalid(webhook: Webhook, why: string): CallFailure {
  return new CallFailure(webhook, `received invalid webhook response: ${why}`);
}

export function internalError(message: string): ApiError {
  return new ApiError('InternalError', `Internal error occurred: ${message}`, {
    causes: [{ field: '', message }],
  });
}

/** A denial of a request with its own status code and reason, such as those that a webhook supplied. */
export class Denial extends ApiError {
  readonly #given: Status;

  constructor(given: Status) {
    super('BadRequest', given.message ?? '');
    this.#given = given;
  }

  override get status(): number {
    return this.#given.code;
  }

  override toStatus(): Status {
    return this.#given;
  }
}

function denial({ name }: Webhook, { message = '', reason = '', code, details }: JsonObject): Denial {
  const why = String(message || reason);
  const refused = `admission webhook ${JSON.stringify(name)} denied the request`;
  const isError = Number.isInteger(code) && (code as number) >= 400 && (code as number) < 600;
  return new Denial({
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Failure',
    message: why === '' ? `${refused} without explanation` : `${refused}: ${why}`,
    ...(reason === '' ? {} : { reason: String(reason) }),
    ...(isJsonObject(details) ? { details } : {}),
    code: isError ? (code as number) : 400,
  });
}
