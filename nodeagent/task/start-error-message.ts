/**
 * Rewrites container start errors from the runtime and the OS for the task's author. Removes tool names and
 * the agent's internal paths, which users cannot act on. Pure functions.
 */

/**
 * Rewrites the error from a failed container start so that it can be shown to users. Hides paths under
 * `directories`, which are the node agent's internal directories.
 */
export function startErrorMessage(rawMessage: string, directories: readonly string[]): string {
  const message = shortened(rawMessage)
    // Each runtime and shim adds a prefix to the error. Keep only the innermost message.
    .replace(/^.*unable to start container process: (?:error during container init: )?/s, '')
    .replace(/^(?:runc|crun) create failed: /, '')
    .replace(/^error mounting "[^"]*" to rootfs at "([^"]*)": .*: ([^:]+)$/s, mountProblem)
    .replace(/^(?:unable to get oom kill count|container init was OOM-killed.*)$/s, tooLittleMemory)
    .replace(/^.*mount_setattr .*: Invalid argument\s*$/s, cannotMapIds)
    // Strip the system call and path from a Node.js error. For example, `ENOSPC: no space left on device,
    // mkdir '/var/lib/…'` becomes `ENOSPC: no space left on device`.
    .replace(/^(E[A-Z0-9]+: [^,']+), \w+ '.*'$/s, '$1');
  return directories.reduce(
    (text, directory) =>
      text.replaceAll(new RegExp(`${escaped(directory)}[^\\s"':,]*`, 'g'), '<internal node agent path>'),
    message,
  );
}

const maxMessageLength = 4096;

/** Cuts the middle of a long runtime error, which can quote a whole command and states the cause at its end. */
function shortened(message: string): string {
  const half = maxMessageLength / 2;
  return message.length > maxMessageLength ? `${message.slice(0, half)}…${message.slice(-half)}` : message;
}

const tooLittleMemory = 'the memory limit is too low for the container to start';

const cannotMapIds =
  "a volume's file system cannot be mounted in a user namespace; set hostUsers: true in the task's spec";

function mountProblem(_match: string, place: string, problem: string): string {
  const hint =
    problem === 'not a directory'
      ? ' (cannot mount a directory onto a file, or a file onto a directory)'
      : '';
  return `failed to mount a volume at ${place} in the container: ${problem}${hint}`;
}

function escaped(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
}
