#!/usr/bin/env node
/**
 * `gantry`: the process itself. The only file of the CLI that touches `process`; everything else is handed what
 * it needs. Ends with the command's exit code, silently when the reader of a pipe has gone.
 */
import { setMaxListeners } from 'node:events';
import { systemClock } from '../lib/clock.ts';
import { processOutput } from '../lib/terminal/output.ts';
import { processTerminal } from '../lib/terminal/terminal.ts';
import { commandTable } from './command-table.ts';
import { openSession } from './context.ts';
import { exitCodes } from './output/failure.ts';
import { runProgram } from './program.ts';

const { stdin, stdout, stderr, env, argv } = process;

stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') process.exit(0);
  throw error;
});

/** What a command may take to say how far it was, when it is interrupted. */
let lastWordsMs = 500;
const interrupted = new AbortController();
// Many requests at once listen to it.
setMaxListeners(0, interrupted.signal);
// The second Ctrl-C ends the process whatever it does.
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => {
    interrupted.abort();
    systemClock.after(lastWordsMs, () => process.exit(exitCodes.interrupted));
  });

async function readStdin(): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of stdin) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks);
}

const code = await runProgram(commandTable, argv.slice(2), {
  io: processOutput({ stdout, stderr }, env),
  clock: systemClock,
  env,
  signal: interrupted.signal,
  stdin: readStdin,
  terminal: processTerminal({ stdin, stdout, stderr }),
  endsWithin: (ms) => {
    lastWordsMs = ms;
  },
  connect: openSession,
});
// A pipe may still have to take some of it.
await new Promise((resolve) => stdout.write('', resolve));
// Kept-alive connections would hold the process for seconds.
process.exit(interrupted.signal.aborted && code === exitCodes.ok ? exitCodes.interrupted : code);
