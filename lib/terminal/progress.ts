/**
 * What a command is doing, for whoever waits: nothing in the first two seconds, then on a terminal one line that is kept up
 * to date, and in a log a line now and then. On standard error; results are not mixed with it.
 */
import { type Clock, sleep } from '../clock.ts';
import { type Output, printable, styled } from './output.ts';

const quietMs = 2000;
const redrawMs = 500;
/** Between two lines of a log. */
const logMs = 10_000;
const clearLine = '\r\u001b[K';

type ProgressOutput = Pick<Output, 'err' | 'unescaped' | 'progressIsTerminal'>;

/** Does `work`. `describe` says how far it is, whenever it is asked. */
export async function withProgress<T>(
  { io, clock }: { io: ProgressOutput; clock: Clock },
  describe: () => string,
  work: () => Promise<T>,
): Promise<T> {
  const over = new AbortController();
  const telling = tell(io, describe, { clock, signal: over.signal });
  try {
    return await work();
  } finally {
    over.abort();
    await telling;
  }
}

async function tell(
  io: ProgressOutput,
  describe: () => string,
  { clock, signal }: { clock: Clock; signal: AbortSignal },
): Promise<void> {
  const isLive = io.progressIsTerminal === true;
  let told = '';
  await sleep(clock, quietMs, signal);
  while (!signal.aborted) {
    const text = printable(describe(), { isTerminal: true });
    if (text !== told) styled<'err'>(io).err(isLive ? `${clearLine}${text}` : `${text}\n`);
    told = text;
    await sleep(clock, isLive ? redrawMs : logMs, signal);
  }
  if (isLive && told !== '') styled<'err'>(io).err(clearLine);
}
