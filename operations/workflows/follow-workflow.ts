/** Reports each state of one workflow until it finishes. */
import { Workflow } from '../../api/kinds/resources.ts';
import { isWorkflowFinished } from '../../api/kinds/workflows/workflow-state.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { waitForObject } from '../objects/object-wait.ts';
import type { WatchContext } from '../watch/streams.ts';

/** Returns after the final state, or when the signal aborts. Throws ApiError NotFound if the workflow is deleted. */
export async function followWorkflow(
  { client, clock, signal }: WatchContext,
  { metadata: key }: Workflow,
  onState: (workflow: Workflow) => void,
): Promise<void> {
  const isFinished = (workflow: Workflow | undefined): boolean => {
    if (!workflow) throw new ApiError('NotFound', `workflow ${key.name} was deleted`);
    onState(workflow);
    return isWorkflowFinished(workflow);
  };
  await waitForObject(client, { resource: Workflow, key }, isFinished, { clock, signal }).catch(
    (error: unknown) => {
      if (!signal.aborted) throw error;
    },
  );
}
