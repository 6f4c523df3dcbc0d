/**
 * The code behind a Pod's subresources works with the stored Task, and so do node agents. This module makes their
 * errors name the Pod, because clients read the details of a Status and match on some messages.
 */
import { names } from '../../kinds/names.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import { Denial } from '../admission/reviews/webhook-response.ts';
import type { Call } from '../call.ts';
import { qualified } from '../objects/object-lifecycle.ts';

export async function withPodErrors<T>(call: Call, handle: (call: Call) => Promise<T>): Promise<T> {
  try {
    return await handle(call);
  } catch (error) {
    const isOurs = hasReason(error, 'BadRequest', 'Conflict', 'NotFound', 'ServiceUnavailable');
    // A denial by a webhook or a policy has its own status code and words.
    throw isOurs && !(error instanceof Denial) ? aboutPod(error as ApiError, call) : error;
  }
}

function aboutPod(error: ApiError, { path: { namespace, name } }: Call): ApiError {
  const { group, ...details } = error.details;
  const isAboutTask = group === names.Task.group && details.kind === names.Task.plural;
  let message = isAboutTask ? error.message.replace(qualified(names.Task), names.Pod.plural) : error.message;
  for (const shown of name === undefined ? [] : [name, `"${name}"`, `${namespace}/${name}`])
    message = message.replaceAll(`task ${shown}`, () => `pod ${shown}`);
  const podDetails = isAboutTask ? { ...details, kind: names.Pod.plural } : error.details;
  return new ApiError(error.reason, message, podDetails, error);
}
