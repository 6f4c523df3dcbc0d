/**
 * Reports command failures: one line per problem on standard error, and an exit code (1 for a failure, 2 for
 * a usage error).
 */
import { ApiError, type Cause } from '../../api/meta/api-error.ts';
import { firstLineOf, hasCode } from '../../lib/errors.ts';
import { isWindows } from '../../lib/platform.ts';
import { type Output, printable } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';

/** The CLI's exit codes. 130 is the shell convention for a program terminated by Ctrl-C. */
export const exitCodes = { ok: 0, failed: 1, usage: 2, interrupted: 130 } as const;

const notRunningHint = isWindows
  ? 'The cluster is not running. Start it, or select another with --context.'
  : "The cluster is not running. Start a local one with 'gantry up', or select another with --context.";

const unauthorizedHint =
  "The context has no valid credentials. Run 'gantry login' if the cluster has single sign-on, or get a new kubeconfig.";

/** Prints `error: …` followed by one line per cause, and returns the exit code. */
export function reportFailure(error: unknown, io: Output): number {
  io.err(printable(`error: ${failureText(error)}\n`, { isTerminal: io.isTerminal }));
  return error instanceof UsageError ? exitCodes.usage : exitCodes.failed;
}

export function failureText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // The API server does not say why it refuses a request's credentials.
  if (error instanceof ApiError && error.message === 'Unauthorized')
    return `Unauthorized\n${unauthorizedHint}`;
  const causes = error instanceof ApiError ? (error.details.causes ?? []) : [];
  if (causes.length === 0)
    return hasCode(error.cause, 'ECONNREFUSED') ? `${error.message}\n${notRunningHint}` : error.message;
  const { reason, details } = error as ApiError;
  // The message of an Invalid error repeats all causes in one long line. Print a short heading and list the
  // causes instead.
  const isLong = reason === 'Invalid' && details.kind && details.name;
  const head = isLong ? `${details.kind} "${details.name}" is not valid` : firstLineOf(error);
  return [head, ...causes.map(causeLine)].join('\n');
}

function causeLine({ field, message }: Cause): string {
  return `  ${field ? `${field}: ` : ''}${message}`;
}

/**
 * Runs `act` on each item in order and returns the exit code. A failure is reported and does not stop the
 * remaining items. After an interrupt, no further item is started.
 */
export function eachReported<T>(
  context: ReportContext,
  items: Iterable<T>,
  act: (item: T) => Promise<void>,
): Promise<number> {
  const actAlone = async (item: T): Promise<PrintResult> => {
    await act(item);
    return () => {};
  };
  return severalReported(context, items, actAlone, 1);
}

interface ReportContext {
  io: Output;
  signal: AbortSignal;
}

/**
 * A callback that prints the result of a completed action. When a command acts on several items concurrently,
 * it defers these callbacks so that the results are printed in the order of the items.
 */
export type PrintResult = () => void;

/**
 * Calls `act` for up to `atOnce` items concurrently, and prints the results and errors in the order of the
 * items. This is the concurrent version of `eachReported`.
 */
export async function severalReported<T>(
  { io, signal }: ReportContext,
  items: Iterable<T>,
  act: (item: T) => Promise<PrintResult>,
  atOnce: number,
): Promise<number> {
  let code: number = exitCodes.ok;
  const failed = (error: unknown): PrintResult => {
    return () => {
      code = reportFailure(error, io);
    };
  };
  const underway: Promise<PrintResult>[] = [];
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
