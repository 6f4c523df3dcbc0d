/**
 * Handles POST workflows/{name}/approval, retry and stop. They are subresources so that RBAC can grant each of
 * them without the right to edit the workflow, and so that the server records who acted.
 */
import { isJsonObject } from '../../../lib/json.ts';
import type { Workflow } from '../../kinds/resources.ts';
import { withDecision, withRetry, withStop } from '../../kinds/workflows/actions.ts';
import type { WorkflowAction } from '../../kinds/workflows/workflow-state.ts';
import { approvalDecisions, type WorkflowStatus } from '../../kinds/workflows/workflow-status.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { Call, VerbFunction } from '../call.ts';
import type { ApiResponse } from '../http/request.ts';
import { objectResponse } from '../responses/object-response.ts';
import { jsonBody } from './body.ts';
import { changeObject } from './update.ts';

const maxFieldLength = 1000;

export const workflowActionHandlers: Record<WorkflowAction, VerbFunction> = {
  approval: (call) => {
    const { step, decision: given, comment } = fieldsOf(call, ['step', 'decision', 'comment']);
    const decision = approvalDecisions.find((one) => one === given);
    if (step === undefined) throw new ApiError('BadRequest', 'step: Required value');
    if (!decision) throw new ApiError('BadRequest', `decision: must be ${approvalDecisions.join(' or ')}`);
    const request = { step, decision, comment, user: call.user };
    return changeStatus(call, (workflow, nowMs) => withDecision(workflow, request, nowMs));
  },
  retry: (call) => {
    const { from } = fieldsOf(call, ['from']);
    return changeStatus(call, (workflow, nowMs) =>
      withRetry(workflow, { from, users: [call.user.name] }, nowMs),
    );
  },
  stop: (call) => {
    fieldsOf(call, []);
    return changeStatus(call, (workflow, nowMs) => withStop(workflow, call.user.name, nowMs));
  },
};

/** Reads a request body that consists of optional strings. Throws ApiError BadRequest for anything else. */
function fieldsOf<Field extends string>(call: Call, known: readonly Field[]): Partial<Record<Field, string>> {
  const body = jsonBody(call);
  if (!isJsonObject(body)) throw new ApiError('BadRequest', 'the body of the request must be a JSON object');
  for (const [field, value] of Object.entries(body)) {
    if (!known.includes(field as Field))
      throw new ApiError('BadRequest', `unknown field ${JSON.stringify(field.slice(0, 100))}`);
    if (typeof value !== 'string' || value.length > maxFieldLength)
      throw new ApiError('BadRequest', `${field}: must be a string of at most ${maxFieldLength} characters`);
  }
  return body as Partial<Record<Field, string>>;
}

async function changeStatus(
  call: Call,
  change: (workflow: Workflow, nowMs: number) => WorkflowStatus,
): Promise<ApiResponse> {
  const { object } = await changeObject(
    call,
    (stored) => ({ ...stored, status: change(stored as Workflow, call.backend.clock.now()) }),
    // The user did not write these fields, so the user does not become their manager.
    () => {},
  );
  return objectResponse(call, object, 201);
}
