/**
 * How a command says that it failed: one clear line per problem on standard error, and an exit code
 * (1 the command failed, 2 it was called the wrong way).
 */
import { ApiError, type Cause } from '../../api/meta/api-error.ts';
import { type Output, printable } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';

/** The last one is the shell's, for a program that Ctrl-C ended. */
export const exitCodes = { ok: 0, failed: 1, usage: 2, interrupted: 130 } as const;

const notRunningHint =
  "The cluster is not running: 'gantry up' starts a local one, 'gantry --context' chooses another.";

/** Prints `error: …`, its causes one per line, and gives the exit code. */
export function reportFailure(error: unknown, io: Output): number {
  io.err(printable(`error: ${failureText(error)}\n`, { isTerminal: io.isTerminal }));
  return error instanceof UsageError ? exitCodes.usage : exitCodes.failed;
}

export function failureText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const causes = error instanceof ApiError ? (error.details.causes ?? []) : [];
  if (causes.length === 0)
    return isRefused(error.cause) ? `${error.message}\n${notRunningHint}` : error.message;
  const { reason, details } = error as ApiError;
  // The message of an Invalid repeats every cause in one long line; said one by one they can be read.
  const isLong = reason === 'Invalid' && details.kind && details.name;
  const head = isLong ? `${details.kind} "${details.name}" is not valid` : firstLine(error.message);
  return [head, ...causes.map(causeLine)].join('\n');
}

/** Nobody listens at the server's port. */
function isRefused(cause: unknown): boolean {
  return cause instanceof Error && (cause as NodeJS.ErrnoException).code === 'ECONNREFUSED';
}

function causeLine({ field, message }: Cause): string {
  return `  ${field ? `${field}: ` : ''}${message}`;
}

function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? text;
}

/**
 * Does `act` for each item in order; a failure is told and the rest go on. The exit code says whether any failed. Who is
 * interrupted begins with no other.
 */
export function eachReported<T>(
  context: ReportContext,
  items: Iterable<T>,
  act: (item: T) => Promise<void>,
): Promise<number> {
  const actAlone = async (item: T): Promise<Words> => {
    await act(item);
    return () => {};
  };
  return severalReported(context, items, actAlone, 1);
}

interface ReportContext {
  io: Output;
  signal: AbortSignal;
}

/** What a finished piece of work has to say, when its turn comes. */
export type Words = () => void;

/** The same for up to `atOnce` items at a time. What they have to say comes in their order. */
export async function severalReported<T>(
  { io, signal }: ReportContext,
  items: Iterable<T>,
  act: (item: T) => Promise<Words>,
  atOnce: number,
): Promise<number> {
  let code: number = exitCodes.ok;
  const failed = (error: unknown): Words => {
    return () => {
      code = reportFailure(error, io);
    };
  };
  const underway: Promise<Words>[] = [];
  for (const item of items) {
    if (signal.aborted) {
      code = exitCodes.interrupted;
      break;
    }
    underway.push(act(item).catch(failed));
    if (underway.length >= atOnce) (await underway.shift())?.();
  }
  for (const one of underway) (await one)();
  return code;
}
