/** Prints the warnings that the API server attaches to its responses. */
import { coloured, type Output, printable, styled } from '../../lib/terminal/output.ts';

export function printServerWarning(io: Output, text: string): void {
  styled(io).err(`${coloured('Warning:', 'yellow', io)} ${printable(text, { isTerminal: true })}\n`);
}
