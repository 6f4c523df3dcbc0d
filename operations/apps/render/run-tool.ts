/** Runs git, Helm or Kustomize for the deployer. */
import { execa } from 'execa';
import { ApiError } from '../../../api/meta/api-error.ts';
import { startInGroup } from '../../../lib/process-group.ts';

export interface ToolContext {
  /** The directory in which the program runs. */
  directory: string;
  env: Readonly<Record<string, string | undefined>>;
  signal: AbortSignal;
}

const maxOutputBytes = 128 * 1024 ** 2;
const errorLines = 15;

/**
 * Throws ApiError BadRequest with the end of the program's error output, or NotFound if the node lacks the program. At
 * the timeout or an abort, the program and its children get SIGTERM, and SIGKILL five seconds later.
 */
export async function runTool(
  { directory, env, signal }: ToolContext,
  [program = '', ...args]: readonly string[],
  timeoutMs = 600_000,
): Promise<{ stdout: string; stderr: string }> {
  const { child, stoppedBy } = startInGroup({ timeoutMs, signal }, (group) =>
    execa(program, args, {
      ...group,
      cwd: directory,
      env,
      extendEnv: false,
      stdin: 'ignore',
      reject: false,
      maxBuffer: maxOutputBytes,
    }),
  );
  const result = await child;
  signal.throwIfAborted();
  if (!result.failed && !stoppedBy()) return result;
  if (result.code === 'ENOENT') throw new ApiError('NotFound', missingProgram(program));
  const output = result.stderr.trim().split('\n').slice(-errorLines).join('\n');
  const problem = stoppedBy() ? `no result after ${timeoutMs / 1000} s` : output || result.shortMessage;
  throw new ApiError('BadRequest', `${program} ${args[0]}: ${problem}`);
}

function missingProgram(program: string): string {
  const command =
    program === 'git'
      ? 'sudo apt-get install git'
      : `micromamba install -c conda-forge ${program === 'helm' ? 'kubernetes-helm' : program}`;
  return `the deployer's node has no ${program}; install it, such as with '${command}', and link it into /usr/local/bin of every node, or have it on the PATH of 'gantry up' or the node agent`;
}
