/**
 * The path of the sandbox (working directory) inside a Mesos task. If a volume is mounted at this path, the
 * node agent writes the container's output to files in that volume. The agent also makes the volume available
 * to tasks that run as plain processes and so cannot have mounts.
 */
export const sandboxPath = '/mnt/mesos/sandbox';
