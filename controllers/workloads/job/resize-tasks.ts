/** Writes the resizes of running tasks. Every write is conditional on the task being unchanged. */
import { templateHashLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { type Job, Task } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { messageOf } from '../../../lib/errors.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import type { Events } from '../kubernetes/owner-events.ts';
import type { ResizeTask } from './plan.ts';

/** Executes one stage that plan-resize.ts has planned. */
export async function applyResize(
  job: Job,
  { task, change }: ResizeTask,
  { client, events }: { client: Client; events: Events },
): Promise<void> {
  if ('hash' in change) return setHash(task, change.hash, client);
  const { name } = task.metadata;
  const { isResized, refusal } = await resizeTask({ task, spec: change.spec }, client);
  if (isResized)
    events.record(job, { type: 'Normal', reason: 'Resizing', message: `Resizing task ${name} in place` });
  if (refusal === undefined) return;
  const message = `Task ${name} will be replaced, because it cannot be resized: ${refusal}`;
  events.record(job, { type: 'Warning', reason: 'ResizeRefused', message });
  await setHash(task, 'outdated', client);
}

function setHash({ metadata }: Task, hash: string, client: Client): Promise<void> {
  const body = {
    metadata: { resourceVersion: metadata.resourceVersion, labels: { [templateHashLabel]: hash } },
  };
  return ignoringChanges(() => client.patch(Task, metadata, { type: 'merge', body }));
}

/**
 * Resizes one task. `refusal` is the error message if the API server rejects the resize. A task that was
 * changed or deleted in the meantime is left for the next reconcile.
 */
export async function resizeTask(
  { task, spec }: { task: Task; spec: Task['spec'] },
  client: Client,
): Promise<{ isResized: boolean; refusal?: string }> {
  try {
    const { uid, resourceVersion } = task.metadata;
    const { containers, initContainers } = spec;
    const body = {
      metadata: { uid, resourceVersion },
      spec: { containers, ...(initContainers ? { initContainers } : {}) },
    };
    await client.patch(Task, task.metadata, { type: 'merge', body }, { subresource: 'resize' });
    return { isResized: true };
  } catch (error) {
    if (hasReason(error, 'Conflict', 'NotFound')) return { isResized: false };
    if (hasReason(error, 'Invalid', 'Forbidden')) return { isResized: false, refusal: messageOf(error) };
    throw error;
  }
}
