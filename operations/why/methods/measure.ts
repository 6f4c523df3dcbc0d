/** Runs the methods at the same time, and collects what they report before the deadline. */
import { setMaxListeners } from 'node:events';
import { waitAtMost } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { Evidence } from '../diagnosis.ts';
import type { Investigation } from '../investigation.ts';
import type { Fault, Method, Subject } from './method.ts';

export interface Measured {
  faults: Fault[];
  evidence: Evidence[];
}

/** The methods get less than the maximum if reading the objects and logs was slow. */
const limits = { minMs: 2500, maxMs: 5000, reserveMs: 1500 };

export async function measure(
  subject: Subject,
  methods: readonly Method[],
  investigation: Investigation,
): Promise<Measured> {
  const { clock } = investigation.scope;
  const measureMs = Math.max(
    limits.minMs,
    Math.min(limits.maxMs, investigation.remainingMs - limits.reserveMs),
  );
  const deadline = new AbortController();
  setMaxListeners(0, deadline.signal);
  const common = { investigation, deadlineMs: clock.monotonicMs() + measureMs, signal: deadline.signal };
  const unfinished = new Set(methods);
  const results = methods.map((): Measured => ({ faults: [], evidence: [] }));
  const run = async (method: Method, at: number): Promise<void> => {
    const { faults, evidence } = results[at]!;
    try {
      await method.measure(subject, {
        ...common,
        fault: (each) => void faults.push(each),
        evidence: (each) => void evidence.push(each),
      });
    } catch (error) {
      if (!deadline.signal.aborted)
        investigation.warn(`cannot finish ${method.activity}: ${messageOf(error)}`);
    }
    unfinished.delete(method);
  };
  await waitAtMost(clock, measureMs, Promise.all(methods.map(run)));
  for (const { activity } of unfinished)
    investigation.warn(`cannot finish ${activity} within ${Math.round(measureMs / 1000)}s`);
  deadline.abort();
  return {
    faults: results.flatMap(({ faults }) => faults),
    evidence: results.flatMap(({ evidence }) => evidence),
  };
}
