/**
 * Attaches to a container with a helper command that forwards stdin to it. The container's output is read from
 * its log.
 */
import { toolEnvironment } from '../../command.ts';
import type { Attachment } from '../command.ts';

/**
 * Attaches to a container. `line` is a command line to run on the node. That command forwards its own stdin
 * to the container. If `line` is undefined, the container's stdin is not attached.
 */
export async function attachBy(
  line: { command: string; args: string[] } | undefined,
  resize: Attachment['resize'],
): Promise<Attachment> {
  const { execa } = await import('execa');
  const child = line && startInput(execa, line);
  const leave = async (): Promise<void> => {
    child?.kill('SIGKILL');
    await child;
  };
  return { stdin: child?.stdin ?? null, resize, leave };
}

function startInput(
  execa: typeof import('execa').execa,
  { command, args }: { command: string; args: string[] },
) {
  const child = execa(command, args, {
    env: toolEnvironment,
    extendEnv: false,
    // Discard the attach command's output. It is only a copy of the container's output, which is already in
    // the container's log. If it went to a pipe that nothing reads, the container's monitor process would
    // block while sending it.
    stdio: ['pipe', 'ignore', 'ignore'],
    buffer: false,
    reject: false,
  });
  // Ignore pipe errors: a container may exit without reading its input.
  child.stdin.on('error', () => {});
  return child;
}
