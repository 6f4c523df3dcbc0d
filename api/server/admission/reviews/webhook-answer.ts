/** What a webhook answers, checked: it may allow, refuse and, where it is asked to, change the object. */

import { messageOf } from '../../../../lib/errors.ts';
import { isJsonObject, type JsonObject } from '../../../../lib/json.ts';
import { reviewVersions, type Webhook } from '../../../kinds/admission/webhook.ts';
import { ApiError, type Status } from '../../../meta/api-error.ts';
import { decodeJson } from '../../http/decode-body.ts';
import { type Operation, requireOperations } from '../../patch/json-patch.ts';

export interface WebhookAnswer {
  warnings: string[];
  annotations: Record<string, string>;
  patch: Operation[] | undefined;
}

export const groupName = 'admission.k8s.io';

/** The first of the versions it reads that this server knows. */
export function reviewVersionOf({ admissionReviewVersions = [] }: Webhook): string {
  const version = admissionReviewVersions.find((each) => reviewVersions.includes(each)) ?? 'v1';
  return `${groupName}/${version}`;
}

interface Asked {
  webhook: Webhook;
  uid: string;
  mayChange: boolean;
}

/** Throws CallFailure for an answer that is none, and Denial for a refusal. */
export function readAnswer(review: unknown, { webhook, uid, mayChange }: Asked): WebhookAnswer {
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
    return requireOperations(decodeJson(Buffer.from(String(patch), 'base64')));
  } catch (error) {
    throw new CallFailure(webhook, `received undecodable patch in webhook response: ${messageOf(error)}`);
  }
}

/** The webhook gave no answer that counts: what follows says its failurePolicy. */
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

/** A refusal with a code and a reason of the webhook's own. */
class Denial extends ApiError {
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
