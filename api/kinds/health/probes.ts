/** The health of a Probe's target. Pure functions. */
import { NextDeadline } from '../../../lib/next-deadline.ts';
import { type Health, health, withSince } from '../../meta/health.ts';
import { timestamp } from '../../meta/object-meta.ts';
import { budgetLeft, burnRate, dayMs, percent } from '../probes/availability.ts';
import { currentProbeState } from '../probes/probe-state.ts';
import type { Probe } from '../resources.ts';
import type { Related } from './related.ts';

export function probeHealth(probe: Probe, { nowMs }: Related): Health {
  const { since, message, lastProbeTime } = probe.status;
  const state = currentProbeState(probe, nowMs);
  if (state === 'Unknown')
    return withSince(
      health('Unknown', 'NotChecked', 'the target has not been checked recently'),
      lastProbeTime,
    );
  if (state === 'Down') return withSince(health('Unavailable', state, message), since);
  return probeRisks(probe, new NextDeadline(nowMs))[0] ?? withSince(health('Healthy', state, message), since);
}

/** Returns what threatens the target: a certificate that expires soon, and a shrinking error budget. */
export function probeRisks(probe: Probe, time: NextDeadline): Health[] {
  return [...certificateExpiry(probe, time), ...errorBudget(probe, time.nowMs)];
}

function certificateExpiry({ spec, status }: Probe, time: NextDeadline): Health[] {
  const { certificateEndTime: end = '' } = status;
  const fromMs = Date.parse(end) - spec.certificateDays * dayMs;
  if (!time.hasPassed(fromMs)) return [];
  const message = `the target's TLS certificate expires at ${end}`;
  return [withSince(health('Degraded', 'CertificateEnds', message), timestamp(fromMs))];
}

function errorBudget({ spec, status }: Probe, nowMs: number): Health[] {
  const { history = {} } = status;
  const rate = spec.objective === undefined ? undefined : burnRate(history, spec.objective, nowMs);
  if (rate === undefined) return [];
  const left = Math.max(0, budgetLeft(history, spec, nowMs) ?? 0);
  const message = `checks are failing at ${rate.toFixed(1)} times the rate that the availability objective of ${spec.objective} allows; ${percent(left)} of the 30-day error budget remains`;
  return [health('Degraded', 'BudgetBurns', message)];
}
