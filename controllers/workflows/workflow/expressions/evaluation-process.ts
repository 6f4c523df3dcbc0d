/**
 * Evaluates expensive expressions in a child process, where they can neither block the controllers nor exhaust their
 * memory. A worker thread would not do: one that exceeds its heap in a single allocation aborts the whole process.
 */
import { fileURLToPath } from 'node:url';
import { execa, type ResultPromise } from 'execa';
import { backgroundClock, type Timer } from '../../../../lib/clock.ts';
import { InFlightLimit } from '../../../../lib/in-flight-limit.ts';
import { type EvaluationRequest, type EvaluationResult, evaluateRequest, tooCostly } from './evaluation.ts';

/** Throws if the evaluator itself fails, as opposed to an expression. A later attempt may then succeed. */
export type Evaluator = (request: EvaluationRequest) => Promise<EvaluationResult>;

type Child = ResultPromise<{ ipc: true; stdio: 'ignore'; buffer: false; reject: false }>;

const maxHeapMiB = 512;
const idleMs = 10_000;

/**
 * Returns the evaluator for the controllers. The build puts this module one directory below dist/. Tests, which run
 * the sources on a virtual clock, evaluate in their own process.
 */
export function defaultEvaluator(): Evaluator {
  if (import.meta.url.endsWith('.ts')) return async (request) => evaluateRequest(request);
  const program = new URL('../controllers/workflow/expressions/main.js', import.meta.url);
  return evaluationProcess([fileURLToPath(program)]);
}

/**
 * Returns an evaluator that runs main.ts with the Node.js arguments `args`. The child process starts on demand, and
 * exits when it has been idle for a while or its parent exits. Requests are served one at a time, in order.
 */
export function evaluationProcess(args: readonly string[]): Evaluator {
  const limit = new InFlightLimit(1);
  let current: Child | undefined;
  let idle: Timer | undefined;
  const stop = (): void => {
    current?.kill('SIGKILL');
    current = undefined;
  };
  return (request) =>
    limit.run(async () => {
      idle?.cancel();
      const child = (current ??= execa(process.execPath, [`--max-old-space-size=${maxHeapMiB}`, ...args], {
        ipc: true,
        stdio: 'ignore',
        buffer: false,
        reject: false,
      }));
      child.nodeChildProcess.ref();
      const result = await exchange(child, request);
      if (result) {
        child.nodeChildProcess.unref();
        idle = backgroundClock.after(idleMs, stop);
        return result;
      }
      stop();
      const end = await child;
      // V8 ends a process that has reached its heap limit with one of these signals.
      if (end.signal === 'SIGABRT' || end.signal === 'SIGTRAP')
        return tooCostly(`more than ${maxHeapMiB} MiB of memory`);
      throw new Error(
        `the process that evaluates expressions ended: ${end.shortMessage ?? 'it closed its channel'}`,
      );
    });
}

/** Returns undefined if the process ends without an answer. */
async function exchange(child: Child, request: EvaluationRequest): Promise<EvaluationResult | undefined> {
  try {
    const [result] = await Promise.all([child.getOneMessage(), child.sendMessage(request)]);
    return result as EvaluationResult;
  } catch {
    return undefined;
  }
}
