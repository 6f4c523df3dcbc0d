/** Times a command from its start to its exit. */
import { execa } from 'execa';
import { childCpuSeconds } from './process-usage.ts';

export interface CommandTime {
  seconds: number;
  /** Includes the programs that the command waited for. The resolution is 10 ms. */
  cpuSeconds: number;
}

/** Rejects if the command fails. No other child of this process may exit meanwhile. */
export async function timeCommand(
  [program = '', ...args]: readonly string[],
  env: Record<string, string>,
): Promise<CommandTime> {
  const before = childCpuSeconds(process.pid);
  const { durationMs } = await execa(program, args, { env });
  return { seconds: durationMs / 1000, cpuSeconds: childCpuSeconds(process.pid) - before };
}
