/** Delays the first start of a container until the containers of its task that it waits for are far enough. */
import { containerSettingsOf } from '../../api/kinds/tasks/container-settings.ts';
import { type ContainerRecord, isReady } from '../task/task-record.ts';
import type { StartHook } from './hook.ts';

const retryMs = 500;

export const startOrderHook: StartHook = async ({ record, container, containerRecord, nowMs }) => {
  if (containerRecord.last) return undefined;
  for (const { container: name, condition } of containerSettingsOf(record.task, container.name).after ?? []) {
    const other = record.containers.find((each) => each.name === name);
    if (!other || hasReached(other, condition)) continue;
    const awaited = `container ${name} to be ${condition.toLowerCase()}`;
    return other.life.state === 'ended'
      ? { reason: 'Error', message: `waited for ${awaited}, but it has exited`, isFinal: true }
      : { reason: 'ContainerCreating', message: `waiting for ${awaited}`, retryAtMs: nowMs() + retryMs };
  }
  return undefined;
};

function hasReached(container: ContainerRecord, condition: string): boolean {
  const { life } = container;
  if (condition === 'Ready') return isReady(container);
  if (condition === 'Complete') return life.state === 'ended' && life.termination.exitCode === 0;
  return life.state === 'running' || life.state === 'ended';
}
