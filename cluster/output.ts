/** The output streams that the cluster commands write to. */
import type { Output as TerminalOutput } from '../lib/terminal/output.ts';

export type Output = Pick<TerminalOutput, 'out' | 'err' | 'progressIsTerminal'>;
