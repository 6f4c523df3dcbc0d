/** Evaluates the health of a Probe's target from the Probe's status. Has no side effects. */
import { budgetLeft, burnRate, percent } from '../../api/kinds/probes/availability.ts';
import { currentProbeState } from '../../api/kinds/probes/probe-state.ts';
import type { Probe } from '../../api/kinds/resources.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { NextDeadline } from '../../lib/next-deadline.ts';
import type { ActiveAlert, ObjectHealth } from './health.ts';

export function evaluateProbeHealth(probe: Probe, nowMs: number): ObjectHealth {
  const { since = '', message = '' } = probe.status;
  const next = new NextDeadline(nowMs);
  const state = currentProbeState(probe, nowMs);
  const down: ActiveAlert[] = state === 'Down' ? [{ on: 'Failed', reason: 'Down', message, since }] : [];
  // A Probe is Unknown when no check results are being reported. Nothing is known about its target then, so
  // raise no alerts about certificate expiry or the error budget.
  const risks =
    state === 'Unknown' ? [] : [...certificateExpiryAlerts(probe, next), ...errorBudgetAlerts(probe, nowMs)];
  return { activeAlerts: [...down, ...risks], isHealthy: state === 'Up', changesAtMs: next.ms };
}

function certificateExpiryAlerts({ spec, status }: Probe, next: NextDeadline): ActiveAlert[] {
  const { certificateEndTime: end } = status;
  const fromMs = Date.parse(end ?? '') - spec.certificateDays * 86_400_000;
  if (Number.isNaN(fromMs) || !next.hasPassed(fromMs)) return [];
  return [
    {
      on: 'AtRisk',
      reason: 'CertificateEnds',
      message: `the target's TLS certificate expires at ${end}`,
      since: timestamp(fromMs),
    },
  ];
}

function errorBudgetAlerts({ spec, status }: Probe, nowMs: number): ActiveAlert[] {
  const { history = {} } = status;
  const rate = spec.objective === undefined ? undefined : burnRate(history, spec.objective, nowMs);
  if (rate === undefined) return [];
  const left = Math.max(0, budgetLeft(history, spec, nowMs) ?? 0);
  const message = `checks are failing at ${rate.toFixed(1)} times the rate that the availability objective of ${spec.objective} allows; ${percent(left)} of the 30-day error budget remains`;
  return [{ on: 'AtRisk', reason: 'BudgetBurns', message, since: timestamp(nowMs) }];
}
