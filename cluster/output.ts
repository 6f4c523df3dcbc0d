/** Where the cluster commands write. */
import type { Output as TerminalOutput } from '../lib/terminal/output.ts';

export type Output = Pick<TerminalOutput, 'out' | 'err' | 'progressIsTerminal'>;
