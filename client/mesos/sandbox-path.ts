/**
 * The path of a Mesos task's working directory, which Mesos calls the sandbox. If a container mounts an
 * emptyDir volume here, the node agent copies the container's output to files in that volume.
 *
 * Nothing can be mounted for a task that runs as a plain process, without a container. For such a task, the
 * agent replaces this path with the volume's directory on the host, in the working directory and in
 * environment variables.
 */
export const sandboxPath = '/mnt/mesos/sandbox';
