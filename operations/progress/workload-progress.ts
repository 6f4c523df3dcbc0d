/** Summarizes the rollout progress of a Deployment, StatefulSet, DaemonSet or FleetDeployment. Pure functions. */

import { rolloutCompleteReason } from '../../api/kinds/fleet/deployment-state.ts';
import { releasingCondition } from '../../api/kinds/jobs/release-state.ts';
import type { DaemonSet, Deployment, FleetDeployment, StatefulSet } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { replicaFailureOf } from '../jobs/replica-failure.ts';
import { creationFailureText } from './job-progress.ts';
import { type Progress, unobservedProgress } from './progress.ts';

type Workload = Deployment | StatefulSet | DaemonSet;

interface Counts {
  wanted: number;
  /**
   * The number of pods that the rollout must update. For a StatefulSet with a partition, this is less than
   * the desired replica count (`wanted`).
   */
  toUpdate: number;
  updated: number;
  available: number;
  all: number;
}

/** `since` is the generation that the caller is watching. Automatic rollbacks of earlier ones are ignored. */
export function workloadProgress(
  workload: Workload,
  { since = 0 }: { since?: number | undefined } = {},
): Progress {
  const { kind, metadata, status } = workload;
  if (status.observedGeneration !== metadata.generation) return unobservedProgress(kind);
  const reverted = conditionOf(status.conditions, 'Reverted');
  if (reverted?.status === 'True' && (metadata.generation ?? 0) > since)
    return { state: 'stuck', text: `was rolled back: ${reverted.message}` };
  const releasing = conditionOf(status.conditions, releasingCondition);
  const counts = countsOf(workload);
  const { wanted, toUpdate, updated, available, all } = counts;
  const old = all - updated;
  const text = [
    `${updated} of ${wanted} pods up to date`,
    `${available} available`,
    ...(old > 0 ? [`${old} old`] : []),
  ].join(', ');
  const isDone = updated >= toUpdate && available >= wanted && all <= wanted && old <= wanted - toUpdate;
  if (isDone && !releasing) return { state: 'done', text };
  const stop = whatStops(workload);
  const explained = (releasing?.message ?? text) + creationFailureText(replicaFailureOf(workload));
  return stop === undefined
    ? { state: 'underway', text: explained }
    : { state: 'stuck', text: `${explained}; ${stop}` };
}

export function fleetProgress(fleet: FleetDeployment): Progress {
  if (fleet.status.observedGeneration !== fleet.metadata.generation) return unobservedProgress(fleet.kind);
  const { status, reason, message: text = '' } = conditionOf(fleet.status.conditions, 'Progressing') ?? {};
  if (status === 'False') return { state: 'stuck', text };
  return { state: reason === rolloutCompleteReason ? 'done' : 'underway', text };
}

function countsOf(workload: Workload): Counts {
  if (isDaemonSet(workload)) {
    const { desiredNumberScheduled: wanted, currentNumberScheduled: all } = workload.status;
    const { updatedNumberScheduled: updated = 0, numberAvailable: available = 0 } = workload.status;
    return { wanted, toUpdate: wanted, updated, available, all };
  }
  const { replicas: wanted } = workload.spec;
  const {
    replicas: all = 0,
    updatedReplicas: updated = 0,
    availableReplicas: available = 0,
  } = workload.status;
  const partition = isStatefulSet(workload)
    ? (workload.spec.updateStrategy.rollingUpdate?.partition ?? 0)
    : 0;
  return { wanted, toUpdate: Math.max(0, wanted - partition), updated, available, all };
}

/** Returns the reason why the rollout cannot progress without user action, if there is one. */
function whatStops(workload: Workload): string | undefined {
  const { name } = workload.metadata;
  if (isDaemonSet(workload) || isStatefulSet(workload))
    return workload.spec.updateStrategy.type === 'OnDelete'
      ? 'its strategy is OnDelete: pods are replaced only when you delete them'
      : undefined;
  if (workload.spec.paused) return `it is paused; to continue, run gantry rollout resume deployment/${name}`;
  // A staged release that fails is rolled back without user action.
  if (conditionOf(workload.status.conditions, releasingCondition)) return undefined;
  const progressing = conditionOf(workload.status.conditions, 'Progressing');
  return progressing?.status === 'False' ? progressing.message : undefined;
}

const isDaemonSet = (workload: Workload): workload is DaemonSet => workload.kind === 'DaemonSet';
const isStatefulSet = (workload: Workload): workload is StatefulSet => workload.kind === 'StatefulSet';
