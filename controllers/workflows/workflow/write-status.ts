/** Writes the status of a workflow. */
import { Workflow } from '../../../api/kinds/resources.ts';
import type { WorkflowStatus } from '../../../api/kinds/workflows/workflow-status.ts';
import type { Client } from '../../../client/client.ts';

/**
 * Replaces a workflow's status. Throws ApiError Conflict if the workflow has changed. The request holds only the
 * changed fields, because a whole workflow with thousands of steps has more fields than one request may have.
 */
export function writeStatus(client: Client, workflow: Workflow, status: WorkflowStatus): Promise<Workflow> {
  const { metadata, status: before } = workflow;
  const fields = Object.keys({ ...before, ...status }) as (keyof WorkflowStatus)[];
  const body = [
    { op: 'replace', path: '/metadata/resourceVersion', value: metadata.resourceVersion },
    // Add a field before removing it. If the field is already gone, the patch then fails with a Conflict
    // instead of being invalid.
    ...fields
      .filter((field) => status[field] !== before[field])
      .flatMap((field) => [
        { op: 'add', path: `/status/${field}`, value: status[field] ?? null },
        ...(status[field] === undefined ? [{ op: 'remove', path: `/status/${field}` }] : []),
      ]),
  ];
  return client.patch(Workflow, metadata, { type: 'json', body }, { subresource: 'status' });
}
