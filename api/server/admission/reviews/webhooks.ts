/**
 * Calls admission webhooks. Mutating webhooks run sequentially, ordered by configuration name. A webhook with
 * `reinvocationPolicy: IfNeeded` runs a second time if a later webhook or policy changed the object. Validating
 * webhooks then run in parallel.
 */

import { messageOf } from '../../../../lib/errors.ts';
import { copyJson, sameJson } from '../../../../lib/json.ts';
import type {
  MutatingWebhook,
  MutatingWebhookConfiguration,
} from '../../../kinds/admission/mutating-webhook-configuration.ts';
import { conditionTerms } from '../../../kinds/admission/request-rules.ts';
import type { Webhook } from '../../../kinds/admission/webhook.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import { forbidden } from '../../access/authorize.ts';
import type { CachedObject } from '../../objects/cached-object.ts';
import { applyOperations } from '../../patch/json-patch.ts';
import { type AdmissionRequest, admissionRequest } from './admission-request.ts';
import { variablesOf } from './cel-variables.ts';
import type { Reinvocation } from './reinvocation.ts';
import { type Condition, compiled, conditionsHold, matchingForm } from './request-match.ts';
import { type Form, type Objects, type Subject, takeChanges } from './subject.ts';
import {
  CallFailure,
  internalError,
  readWebhookResponse,
  reviewVersionOf,
  type WebhookResponse,
} from './webhook-response.ts';

export interface Hook {
  configuration: string;
  webhook: Webhook & Partial<Pick<MutatingWebhook, 'reinvocationPolicy'>>;
  conditions: readonly Condition[];
}

/** Returns all webhooks of the given configurations, in invocation order. */
export function hooksIn(configurations: Iterable<CachedObject>): Hook[] {
  return [...configurations].flatMap((configuration) => configuration.fact(hooksOf));
}

function hooksOf(object: AnyObject): Hook[] {
  const { metadata, webhooks } = object as MutatingWebhookConfiguration;
  return webhooks.map((webhook) => ({
    configuration: metadata.name,
    webhook,
    conditions: (webhook.matchConditions ?? []).map((condition) => ({
      ...condition,
      program: compiled(condition.expression, conditionTerms),
    })),
  }));
}

/**
 * Runs one round of the mutating webhooks. Returns the given object itself if none changes it. Throws an ApiError if a
 * webhook denies the request, or if its call fails and its failurePolicy is Fail.
 */
export async function runMutatingWebhooks(
  hooks: readonly Hook[],
  subject: Subject,
  { object, old, round, reinvocation }: Objects & { round: number; reinvocation: Reinvocation<Hook> },
): Promise<AnyObject | undefined> {
  for (const [index, hook] of hooks.entries()) {
    if (round > 0 && !reinvocation.isDue(hook)) continue;
    const changed = await runMutatingWebhook(hook, subject, { object, old });
    if (!changed) continue;
    const isChanged = changed !== 'unchanged';
    const note = JSON.stringify({
      configuration: hook.configuration,
      webhook: hook.webhook.name,
      mutated: isChanged,
    });
    subject.call.audit.annotations[`mutation.webhook.admission.k8s.io/round_${round}_index_${index}`] = note;
    if (isChanged) {
      object = changed;
      reinvocation.noteChange();
    }
    if (hook.webhook.reinvocationPolicy === 'IfNeeded') reinvocation.add(hook);
  }
  return object;
}

/**
 * Runs one mutating webhook. Returns undefined if the webhook does not match the request, or if the call
 * failed and its failurePolicy is Ignore.
 */
async function runMutatingWebhook(
  hook: Hook,
  subject: Subject,
  objects: Objects,
): Promise<AnyObject | 'unchanged' | undefined> {
  const called = await callHook(hook, subject, { ...objects, mayChange: true });
  if (!called) return undefined;
  const { response, form, request } = called;
  if (!response.patch?.length) return 'unchanged';
  const { object } = objects;
  if (!object || !request.object || subject.isFixed)
    throw internalError(
      `admission webhook ${JSON.stringify(hook.webhook.name)} attempted to modify the object, which is not supported for this operation`,
    );
  const changed = copyJson(request.object) as AnyObject;
  try {
    applyOperations(changed, response.patch);
  } catch (error) {
    throw internalError(messageOf(error));
  }
  if (sameJson(changed, request.object)) return 'unchanged';
  return takeChanges(form, changed, object);
}

/**
 * Runs the validating webhooks in parallel. Throws an ApiError if a webhook denies the request, or if its
 * call fails and its failurePolicy is Fail.
 */
export async function runValidatingWebhooks(
  hooks: readonly Hook[],
  subject: Subject,
  objects: Objects,
): Promise<void> {
  const outcomes = await Promise.allSettled(
    hooks.map((hook) => callHook(hook, subject, { ...objects, mayChange: false })),
  );
  const refusal = outcomes.find((outcome) => outcome.status === 'rejected');
  if (refusal) throw refusal.reason;
}

interface Called {
  response: WebhookResponse;
  form: Form;
  request: AdmissionRequest;
}

async function callHook(
  hook: Hook,
  subject: Subject,
  { mayChange, ...objects }: Objects & { mayChange: boolean },
): Promise<Called | undefined> {
  const { webhook, configuration } = hook;
  const { call } = subject;
  const form = matchingForm(webhook, subject, objects);
  if (!form) return undefined;
  const request = admissionRequest(subject, form, (await form.convert?.(objects)) ?? objects);
  if (!matchesConditions(hook, subject, request)) return undefined;
  try {
    const response = readWebhookResponse(await ask(webhook, subject, request), {
      webhook,
      uid: request.uid,
      mayChange,
    });
    call.warnings.push(...response.warnings);
    Object.assign(call.audit.annotations, response.annotations);
    return { response, form, request };
  } catch (error) {
    if (!(error instanceof CallFailure) || webhook.failurePolicy === 'Fail') throw error;
    const type = mayChange ? 'mutating' : 'validating';
    call.audit.annotations[`failed-open.${type}.webhook.admission.k8s.io/${configuration}/${webhook.name}`] =
      error.message;
    call.backend.logger.warn(
      { webhook: webhook.name, err: error },
      'admission webhook call failed; continuing because its failurePolicy is Ignore',
    );
    return undefined;
  }
}

async function ask(webhook: Webhook, { call }: Subject, request: AdmissionRequest): Promise<unknown> {
  const body = { kind: 'AdmissionReview', apiVersion: reviewVersionOf(webhook), request };
  const { signal } = call.request;
  try {
    return await call.backend.extensions.post(webhook.clientConfig, {
      body,
      timeoutMs: webhook.timeoutSeconds * 1000,
      signal,
    });
  } catch (error) {
    throw new CallFailure(webhook, `failed to call webhook: ${messageOf(error)}`, error);
  }
}

/**
 * Returns whether the webhook's match conditions hold. Throws ApiError Forbidden if they cannot be evaluated
 * and the failurePolicy is Fail.
 */
function matchesConditions(
  { conditions, webhook }: Hook,
  subject: Subject,
  request: AdmissionRequest,
): boolean {
  const { call } = subject;
  if (conditions.length === 0) return true;
  try {
    return conditionsHold(conditions, variablesOf(subject, request));
  } catch (error) {
    if (webhook.failurePolicy === 'Ignore') return false;
    throw forbidden({ ...call.path, user: call.user, verb: call.verb }, messageOf(error));
  }
}
