/**
 * The path of the sandbox (working directory) inside a Mesos task. If a volume is mounted at this path, the
 * node agent writes the container's output to files in that volume. A task that runs as a plain process,
 * without a container, cannot have mounts. The agent still makes this volume available to such a task.
 */
export const sandboxPath = '/mnt/mesos/sandbox';
