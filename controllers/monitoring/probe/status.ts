/** Computes a Probe's status from the result of a check. Has no side effects. */
import { recordCheckResult } from '../../../api/kinds/probes/availability.ts';
import type { Probe } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { CheckResult } from './check.ts';

export type ProbeStatus = Omit<Probe['status'], 'notifications'>;

export function statusAfterCheck(
  { spec, metadata }: Probe,
  before: ProbeStatus,
  result: CheckResult,
  nowMs: number,
): ProbeStatus {
  const { isSuccess, message, latencyMs } = result;
  // If a failed check reports no certificate expiry, keep the previous value, because the check may have
  // stopped before the TLS handshake. A successful check always reports the expiry if there is a certificate.
  const isKnown = !isSuccess && before.observedGeneration === metadata.generation;
  const { certificateEndTime = isKnown ? before.certificateEndTime : undefined } = result;
  const failures = isSuccess ? 0 : (before.failures ?? 0) + 1;
  // The Probe's state changes to Down only after `failureThreshold` consecutive checks have failed.
  const state = isSuccess ? 'Up' : failures >= spec.failureThreshold ? 'Down' : before.state;
  const since = state === before.state ? before.since : timestamp(nowMs);
  const latency = isSuccess ? latencyMs : before.latencyMilliseconds;
  return {
    ...(state === undefined ? {} : { state }),
    ...(since === undefined ? {} : { since }),
    ...(message === undefined ? {} : { message }),
    ...(latency === undefined ? {} : { latencyMilliseconds: latency }),
    ...(failures === 0 ? {} : { failures }),
    lastProbeTime: timestamp(nowMs),
    ...(certificateEndTime === undefined ? {} : { certificateEndTime }),
    // Start the availability history at the first successful check. Earlier failures are not recorded,
    // because the target is probably still being set up.
    ...(isSuccess || before.history
      ? { history: recordCheckResult(before.history ?? {}, isSuccess, nowMs) }
      : {}),
    ...(metadata.generation === undefined ? {} : { observedGeneration: metadata.generation }),
  };
}
