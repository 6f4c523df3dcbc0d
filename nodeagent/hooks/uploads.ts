/** Waits until the container's `upload` volumes hold their files. Must run before the volumes hook. */
import { messageOf } from '../../lib/errors.ts';
import type { StartHook } from './hook.ts';

/** The end of the work wakes the task, so this interval is only a fallback. */
const checkMs = 10_000;

export const uploadsHook: StartHook = async ({
  record,
  container,
  containerRecord: { life },
  volumes,
  wake,
  nowMs,
}) => {
  const mounted = (record.task.spec.volumes ?? []).filter(({ name }) =>
    container.volumeMounts?.some((mount) => mount.name === name),
  );
  try {
    if (mounted.every((volume) => volumes.uploads.fill(volume, wake))) return undefined;
  } catch (error) {
    return { reason: 'FailedMount', message: messageOf(error) };
  }
  const retryAtMs = nowMs() + checkMs;
  // Keep showing the last failure during the next attempt.
  return life.state === 'waiting' && life.reason === 'FailedMount'
    ? { reason: life.reason, message: life.message ?? '', retryAtMs }
    : { reason: 'ContainerCreating', message: 'downloading the uploaded files', retryAtMs };
};
