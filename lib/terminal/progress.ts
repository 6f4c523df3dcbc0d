/**
 * Reports the progress of a slow command on stderr, separately from its results. Nothing is shown for the
 * first two seconds. After that, a terminal gets one continuously updated line, and a log gets a new line
 * periodically.
 */
import { type Clock, sleep } from '../clock.ts';
import { type Output, printable, styled } from './output.ts';

const quietMs = 2000;
const redrawMs = 500;
/** The interval between progress lines when stderr is not a terminal. */
const logMs = 10_000;
const clearLine = '\r\u001b[K';

type ProgressOutput = Pick<Output, 'err' | 'unescaped' | 'progressIsTerminal'>;

/** Runs `work` while showing progress. `describe` is polled for the current progress text. */
export async function withProgress<T>(
  { io, clock }: { io: ProgressOutput; clock: Clock },
  describe: () => string,
  work: () => Promise<T>,
): Promise<T> {
  const over = new AbortController();
  const reporting = showProgress(io, describe, { clock, signal: over.signal });
  try {
    return await work();
  } finally {
    over.abort();
    await reporting;
  }
}

async function showProgress(
  io: ProgressOutput,
  describe: () => string,
  { clock, signal }: { clock: Clock; signal: AbortSignal },
): Promise<void> {
  const isLive = io.progressIsTerminal === true;
  let lastShown = '';
  await sleep(clock, quietMs, signal);
  while (!signal.aborted) {
    const text = printable(describe(), { isTerminal: true });
    if (text !== lastShown) styled<'err'>(io).err(isLive ? `${clearLine}${text}` : `${text}\n`);
    lastShown = text;
    await sleep(clock, isLive ? redrawMs : logMs, signal);
  }
  if (isLive && lastShown !== '') styled<'err'>(io).err(clearLine);
}
