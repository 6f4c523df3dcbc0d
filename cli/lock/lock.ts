/** `gantry lock`: runs a local program while holding a Lease, and stops it if the Lease is lost. */
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { hasReason } from '../../api/meta/api-error.ts';
import { dnsSubdomainError } from '../../api/meta/names.ts';
import { messageOf } from '../../lib/errors.ts';
import { parseDuration, parseTimeout } from '../../lib/terminal/age.ts';
import { printable } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { type GuardedProgram, startGuarded } from '../../operations/lock/guarded-program.ts';
import { acquireLock, type HeldLock, lockTiming } from '../../operations/lock/lock.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { exitCodes, reportFailure } from '../output/failure.ts';

export interface LockOptions {
  timeout?: string;
  wait: boolean;
  ttl: string;
}

const lockExitCodes = { busy: 75, lost: 76 };

export const lock: CommandFunction<LockOptions> = async (context, [name = '', ...command], options) => {
  const { io, clock, signal } = context;
  const { ttlMs, timeoutMs } = parseOptions(name, options);
  const { client, namespace } = await context.session();
  let held: HeldLock | undefined;
  let program: GuardedProgram | undefined;
  try {
    held = await acquireLock({
      client,
      clock,
      signal,
      ttlMs,
      timeoutMs,
      lease: { namespace, name },
      identity: `${hostname()}_${randomUUID()}`,
      onWait: (reason) => io.err(printable(`waiting for lock "${name}": ${reason}\n`, io)),
      onRenewed: (remainingMs) => program?.extendDeadline(remainingMs),
    });
    context.handleSignals?.((received) => program?.signal(received));
    const env = { ...context.env, GANTRY_LOCK_NAME: name, GANTRY_LOCK_TOKEN: held.token };
    program = startGuarded({
      command,
      env,
      remainingMs: held.remainingMs,
      graceMs: ttlMs * lockTiming.grace,
    });
    return await supervise(context, { name, held, program });
  } catch (error) {
    if (signal.aborted) return exitCodes.interrupted;
    if (!hasReason(error, 'Timeout')) throw error;
    reportFailure(error, io);
    return lockExitCodes.busy;
  } finally {
    await held?.release();
  }
};

async function supervise(
  { io }: CommandContext,
  { name, held, program }: { name: string; held: HeldLock; program: GuardedProgram },
): Promise<number> {
  held.lost.addEventListener('abort', program.stop);
  const code = await program.exitCode;
  if (!held.lost.aborted && held.remainingMs() > 0) return code;
  const reason = messageOf(held.lost.reason ?? 'it was not renewed in time');
  io.err(`error: lock "${name}" was lost, so the program was stopped (${reason})\n`);
  return lockExitCodes.lost;
}

function parseOptions(
  name: string,
  { ttl, timeout, wait }: LockOptions,
): { ttlMs: number; timeoutMs: number } {
  const problem = dnsSubdomainError(name);
  if (problem) throw new UsageError(`invalid lock name ${JSON.stringify(name)}: ${problem}`);
  const ttlMs = parseDuration(ttl, '--ttl');
  if (ttlMs < 5000 || ttlMs > 3_600_000) throw new UsageError(`--ttl: ${ttl} is not between 5s and 1h`);
  if (!wait && timeout !== undefined) throw new UsageError('--no-wait and --timeout are mutually exclusive');
  return { ttlMs, timeoutMs: wait ? parseTimeout(timeout) : 0 };
}
