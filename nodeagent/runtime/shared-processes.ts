/**
 * Returns the command for PID 1 of a task's shared PID namespace, which only reaps orphaned processes.
 * `programs` is the directory that contains sh and sleep.
 */
export function pauseCommand(programs: string): string[] {
  return [`${programs}/sh`, '-c', `while :; do ${programs}/sleep 2147483647 & wait $!; done`];
}

/** Returns the ID of the container that owns a task's shared PID namespace or its sandbox. */
export function holderId(taskUid: string): string {
  return `${taskUid}-holder`.toLowerCase();
}

export function isHolderId(cid: string): boolean {
  return cid.endsWith(holderId(''));
}
