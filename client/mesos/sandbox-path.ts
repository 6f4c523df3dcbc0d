/**
 * The path of the sandbox inside a Mesos task. The node agent treats a volume mounted here as a sandbox: it
 * writes the container's output to files in it, and exposes it to plain processes, which cannot have mounts.
 */
export const sandboxPath = '/mnt/mesos/sandbox';
