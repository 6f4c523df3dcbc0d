/** Turns the health of a Probe's target into alerts. Pure functions. */
import { probeHealth, probeRisks } from '../../../api/kinds/health/probes.ts';
import type { Probe } from '../../../api/kinds/resources.ts';
import { NextDeadline } from '../../../lib/next-deadline.ts';
import { type AlertState, alertOf } from './alert-state.ts';

export function evaluateProbeAlerts(probe: Probe, nowMs: number): AlertState {
  const health = probeHealth(probe, { nowMs });
  // Without recent checks, nothing is known about the target's certificate or error budget either.
  if (health.state === 'Unknown') return { activeAlerts: [], isHealthy: false };
  const next = new NextDeadline(nowMs);
  const down = health.state === 'Unavailable' ? [alertOf('Failed', health, nowMs)] : [];
  const risks = probeRisks(probe, next).map((risk) => alertOf('AtRisk', risk, nowMs));
  return { activeAlerts: [...down, ...risks], isHealthy: down.length === 0, changesAtMs: next.ms };
}
