/**
 * The path of the sandbox (working directory) inside a Mesos task. If a volume is mounted at this path, the
 * node agent writes the container's output to files in that volume. Tasks that run as plain processes cannot
 * have mounts, but the agent makes this volume available to them anyway.
 */
export const sandboxPath = '/mnt/mesos/sandbox';
