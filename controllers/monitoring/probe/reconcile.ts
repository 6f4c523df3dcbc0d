/**
 * The probe controller checks each Probe's target at the Probe's interval. It writes the status immediately
 * when the state changes, and otherwise once a minute. If the controller crashes, up to a minute of check
 * results is lost. The lost results count as neither successes nor failures.
 */
import { Probe } from '../../../api/kinds/resources.ts';
import {
  type ControllerDefinition,
  controller,
  generationChanged,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { isWritten } from '../../toolkit/ignoring-changes.ts';
import { type OutgoingOptions, outgoing, outgoingCachedKinds } from '../../toolkit/outgoing/outgoing.ts';
import { type CheckContext, type CheckResult, runCheck } from './check.ts';
import { type ProbeStatus, statusAfterCheck } from './status.ts';

export interface ProbeOptions extends Pick<OutgoingOptions, 'allowed' | 'useClusterIps'> {
  runCheck?: (spec: Probe['spec'], asking: CheckContext) => Promise<CheckResult>;
}

interface ProbeState {
  uid: string | undefined;
  generation: number | undefined;
  status: ProbeStatus;
  /**
   * When the probe last ran, on the monotonic clock. The next run is due one probe period after this time.
   */
  checkedMs: number;
  writtenMs: number;
}

/** The number of concurrent checks. It is high so that unresponsive targets do not delay other probes. */
const concurrency = 256;
const writeMs = 60_000;

export function probeController({
  runCheck: check = runCheck,
  ...access
}: ProbeOptions = {}): ControllerDefinition {
  const memory = new Map<string, ProbeState>();
  const definition = controller(Probe).when(generationChanged).options({ name: 'probe', concurrency });
  for (const kind of outgoingCachedKinds) definition.reads(kind);
  return definition.reconcileKey((key, context) => {
    const probe = context.cache(Probe).get(key);
    if (probe && probe.metadata.deletionTimestamp === undefined)
      return reconcileProbe(probe, context, { memory, ...access, runCheck: check });
    memory.delete(key);
    return Promise.resolve(undefined);
  });
}

type ProbeDependencies = Required<Pick<ProbeOptions, 'runCheck'>> &
  Omit<ProbeOptions, 'runCheck'> & { memory: Map<string, ProbeState> };

async function reconcileProbe(
  probe: Probe,
  context: ReconcileContext,
  { memory, runCheck, ...access }: ProbeDependencies,
): Promise<Result> {
  const { key, clock, signal } = context;
  const { uid, generation, namespace = '' } = probe.metadata;
  const periodMs = probe.spec.periodSeconds * 1000;
  const remembered = memory.get(key);
  const known = remembered?.uid === uid ? remembered : undefined;
  const checkedMs = clock.monotonicMs();
  const isNew = known?.generation !== generation;
  const waitMs = known && !isNew ? known.checkedMs + periodMs - checkedMs : 0;
  if (waitMs > 0) return { requeueAfterMs: waitMs };
  const { notifications: _theirs, ...stored } = probe.status;
  const before = known?.status ?? stored;
  const result = await runCheck(probe.spec, {
    outgoing: outgoing({ namespace, ...access }, context),
    clock,
    signal,
  });
  const status = statusAfterCheck(probe, before, result, clock.now());
  const hasChanged = status.state !== stored.state || status.observedGeneration !== stored.observedGeneration;
  const writtenMs = known?.writtenMs ?? Number.NEGATIVE_INFINITY;
  const asked = { uid, generation, status, checkedMs, writtenMs };
  // Save the check's result in memory before writing the status. If the write fails, the result is then still
  // counted, and the check is not repeated too early.
  memory.set(key, asked);
  const isDue = clock.monotonicMs() - writtenMs >= writeMs;
  if ((hasChanged || isDue) && (await write(probe, status, context))) asked.writtenMs = checkedMs;
  return { requeueAfterMs: Math.max(1, checkedMs + periodMs - clock.monotonicMs()) };
}

/**
 * Writes the status on top of the latest cached Probe, because the alert controller may have updated
 * `notifications` in the meantime.
 */
function write(
  probe: Probe,
  status: ProbeStatus,
  { cache, client, key }: ReconcileContext,
): Promise<boolean> {
  const current = cache(Probe).get(key) ?? probe;
  const { notifications } = current.status;
  const next = { ...current, status: { ...status, ...(notifications ? { notifications } : {}) } };
  return isWritten(() => client.updateStatus(Probe, next));
}
