/** Streams the states of one workflow until it finishes. */
import { filter, map, type Observable, takeUntil, takeWhile } from 'rxjs';
import { Workflow } from '../../api/kinds/resources.ts';
import { isWorkflowFinished } from '../../api/kinds/workflows/workflow-state.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { objectStates } from './object-states.ts';
import { aborted, type WatchContext } from './streams.ts';

/**
 * Emits each state of `workflow`. Completes after the final state, or when the signal aborts. Fails with ApiError
 * NotFound if the workflow is deleted first.
 */
export function workflowStates(context: WatchContext, { metadata }: Workflow): Observable<Workflow> {
  const { namespace = '', name, uid } = metadata;
  return objectStates(context, { resource: Workflow, key: { namespace, name } }).pipe(
    filter((state) => state.type === 'state'),
    map(({ object }) => {
      if (object && object.metadata.uid === uid) return object;
      throw new ApiError('NotFound', `workflow ${name} was deleted`);
    }),
    takeWhile((workflow) => !isWorkflowFinished(workflow), true),
    takeUntil(aborted(context.signal)),
  );
}
