/**
 * Gives Gantry's own programs a shell as process 1, which reaps orphans. Node.js waits only for the processes that it
 * has started itself, so each orphan of git or buildah would stay a zombie until the container has no PID left.
 */
import { isPlainProcess, type Start } from './hook.ts';

/**
 * The shell reaps every child during `wait`, which a trapped signal interrupts. A background command would read
 * /dev/null without the redirection.
 */
const script = `exec 3<&0
"$@" <&3 3<&- &
main=$!
for name in HUP INT QUIT TERM USR1 USR2; do trap "interrupted=1; kill -s $name $main 2>/dev/null" $name; done
while :; do
  interrupted=
  wait $main 2>/dev/null
  code=$?
  [ "$interrupted" ] || exit $code
done`;

/** Returns the words that precede the command of a container without an image. None if it would not be process 1. */
export function initCommand(start: Pick<Start, 'node' | 'root' | 'spec'>): string[] {
  const { hostPID, sharedProcesses, processesOf } = start.spec;
  const hasInit = isPlainProcess(start) || hostPID || sharedProcesses || processesOf !== undefined;
  return hasInit ? [] : ['/bin/sh', '-c', script, 'init'];
}
