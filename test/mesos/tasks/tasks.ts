/** Test helpers that build Mesos tasks as frameworks launch them. */
import type { Task } from '../../../api/kinds/resources.ts';
import { taskKind } from '../../../api/kinds/tasks/task.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { compileSchema } from '../../../api/server/schema/schema.ts';
import type { Draft } from '../../../client/client.ts';
import type { TaskInfo } from '../../../client/mesos/messages.ts';
import type { Launch } from '../../../mesos/tasks/launch.ts';

const schema = compileSchema(taskKind.schema);

export function info(changes: Partial<TaskInfo> = {}): TaskInfo {
  return {
    name: 'crawl',
    task_id: { value: 't1' },
    agent_id: { value: 'a-1' },
    command: { value: 'true' },
    ...changes,
  };
}

export function launch(spec: object = {}): Launch {
  return {
    framework: {
      apiVersion: 'gantry.dev/v1',
      kind: 'Framework',
      metadata: { name: 'crawler', namespace: 'default', uid: 'f-1' },
      spec: { roles: ['*'], failoverTimeoutSeconds: 0, capabilities: [], ...spec },
      status: { connected: true, tasks: 0 },
    } as never,
    node: { metadata: { name: 'n1' }, status: { addresses: [] } } as never,
    role: '*',
  };
}

/**
 * Returns the draft as the API server would store it, with defaults applied. Throws an Error that lists every
 * validation failure.
 */
export function stored(draft: Draft<Task>, status: object = {}, metadata: object = {}): Task {
  const task = {
    apiVersion: 'gantry.dev/v1',
    kind: 'Task',
    ...structuredClone(draft),
    metadata: { ...draft.metadata, uid: 'u-1', creationTimestamp: '2026-01-01T00:00:00Z', ...metadata },
    status,
  } as unknown as Task;
  schema.applyDefaults(task as unknown as AnyObject);
  taskKind.strategy.applyDefaults?.(task);
  const unknown = schema
    .unknownFields(task as unknown as AnyObject)
    .map((field) => ({ field: JSON.stringify(field), message: 'is unknown' }));
  const wrong = schema.validate(task as unknown as AnyObject);
  const causes = [...unknown, ...wrong, ...(taskKind.strategy.validate?.(task, undefined) ?? [])];
  if (causes.length > 0)
    throw new Error(causes.map(({ field, message }) => `${field}: ${message}`).join('; '));
  return task;
}
