/** Retries, stops, approves or rejects a workflow. The API server checks each action and records its user. */
import { Workflow } from '../../api/kinds/resources.ts';
import { awaitsApproval, stepSummaries } from '../../api/kinds/workflows/step-summaries.ts';
import { actionPath } from '../../api/kinds/workflows/workflow-state.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { someNames } from '../../lib/name-list.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { NamespaceScope } from '../objects/task-name.ts';

export interface WorkflowKey {
  namespace: string;
  name: string;
}

/** Runs the failed steps again, and with `from` that step too, followed by the steps that depend on them. */
export async function retryWorkflow(client: Client, key: WorkflowKey, from?: string): Promise<Workflow> {
  return (await client.raw(actionPath(key, 'retry'), { method: 'POST', body: { from } })) as Workflow;
}

export async function stopWorkflow(client: Client, key: WorkflowKey): Promise<Workflow> {
  return (await client.raw(actionPath(key, 'stop'), { method: 'POST', body: {} })) as Workflow;
}

export interface ApprovalRequest {
  decision: 'Approved' | 'Rejected';
  /** Defaults to the step that waits for approval, if there is exactly one. */
  step?: string | undefined;
  comment?: string | undefined;
}

/** Records the decision, and returns the name of the step. */
export async function decideApproval(
  { client, namespaceFlag = '' }: NamespaceScope,
  key: WorkflowKey,
  request: ApprovalRequest,
): Promise<string> {
  const step = request.step ?? onlyWaitingStep(await client.get(Workflow, key), namespaceFlag);
  await client.raw(actionPath(key, 'approval'), { method: 'POST', body: { ...request, step } });
  return step;
}

function onlyWaitingStep(workflow: Workflow, namespaceFlag: string): string {
  const { name } = workflow.metadata;
  const waiting = stepSummaries(workflow)
    .filter(awaitsApproval)
    .map((step) => step.name);
  const [only] = waiting;
  if (only === undefined)
    throw new ApiError(
      'Conflict',
      `no step of workflow ${name} waits for approval; see gantry why workflow/${name}${namespaceFlag}`,
    );
  if (waiting.length > 1)
    throw new UsageError(`steps ${someNames(waiting)} wait for approval; choose one with --step`);
  return only;
}
