/**
 * Derives the current state of a Probe from its status. Separate from probe.ts, so that clients need not load
 * the Probe schema.
 */
interface ProbeTiming {
  spec: { periodSeconds: number; timeoutSeconds: number };
  status: { state?: 'Up' | 'Down'; lastProbeTime?: string };
}

/** The maximum interval between two writes of a Probe's status, as long as the Probe's checks are running. */
const statusWriteIntervalMs = 60_000;

/**
 * Returns the state of the Probe, or `Unknown` if it has not been checked recently, regardless of its last
 * recorded state.
 */
export function currentProbeState({ spec, status }: ProbeTiming, nowMs: number): 'Up' | 'Down' | 'Unknown' {
  const { state, lastProbeTime = '' } = status;
  const staleMs = 2 * statusWriteIntervalMs + 2 * (spec.periodSeconds + spec.timeoutSeconds) * 1000;
  return state === undefined || !(nowMs - Date.parse(lastProbeTime) < staleMs) ? 'Unknown' : state;
}
