/** Chooses a container for a request that names none. */
import type { Task } from './task.ts';

/** Returns the container that a task's author has chosen for logs and exec, with the annotation that kubectl reads. */
export function annotatedContainer({ metadata, spec }: Task): string | undefined {
  const name = metadata.annotations?.['kubectl.kubernetes.io/default-container'];
  return spec.containers.find((container) => container.name === name)?.name;
}
