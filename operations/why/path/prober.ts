/** Sends probes through the API server, with one request for each task, and keeps what has come back. */
import { Task } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import {
  type NetworkProbe,
  type ProbeReport,
  type ProbeResult,
  probeCommand,
  probeLimits,
  probeProblem,
} from '../../../api/meta/streams/network-probes.ts';
import type { Client } from '../../../client/client.ts';
import { objectPath } from '../../../client/resource-path.ts';
import { messageOf } from '../../../lib/errors.ts';

export interface Check {
  from: Task;
  probe: NetworkProbe;
}

export type Observation = ProbeResult &
  Pick<ProbeReport, 'nowMs' | 'lagMs' | 'timeoutMs'> & { probe: NetworkProbe };

interface Batch {
  task: Task;
  /** The probes as JSON. */
  words: string[];
  report?: ProbeReport;
  error?: unknown;
}

/** These bound the load that one question puts on the cluster. The nearest checks come first. */
const maxTasks = 16;
const maxQueryBytes = 12_000;

export class Prober {
  readonly #client: Client;
  readonly #signal: AbortSignal | undefined;
  readonly #batches: Batch[] = [];

  constructor(client: Client, signal?: AbortSignal) {
    this.#client = client;
    this.#signal = signal;
  }

  /** Never throws. */
  async send(checks: readonly Check[]): Promise<void> {
    const valid = checks.filter(({ from, probe }) => from.status.phase === 'Running' && !probeProblem(probe));
    for (const own of [...Map.groupBy(valid, ({ from }) => from.metadata.uid).values()].slice(0, maxTasks)) {
      let bytes = 0;
      const words = [...new Set(own.map(({ probe }) => JSON.stringify(probe)))]
        .slice(0, probeLimits.probes)
        .filter((word) => (bytes += encodeURIComponent(word).length) < maxQueryBytes);
      this.#batches.push({ task: own[0]!.from, words });
    }
    await Promise.all(this.#batches.map((batch) => this.#send(batch)));
  }

  /** Returns the results so far, which later responses do not change. */
  results(): Results {
    return new Results(this.#batches.map((batch) => ({ ...batch })));
  }

  async #send(batch: Batch): Promise<void> {
    const { metadata, spec, status } = batch.task;
    const container = status.containerStatuses?.find(({ state }) => state.running) ?? spec.containers[0]!;
    const query = new URLSearchParams({ container: container.name, command: probeCommand });
    for (const word of batch.words) query.append('command', word);
    const options = { method: 'POST', ...(this.#signal && { signal: this.#signal }) };
    try {
      batch.report = (await this.#client.raw(
        `${objectPath(Task, metadata, 'exec')}?${query}`,
        options,
      )) as ProbeReport;
    } catch (error) {
      batch.error = error;
    }
  }
}

export class Results {
  readonly #batches: ReadonlyMap<string | undefined, Batch>;

  constructor(batches: readonly Batch[]) {
    this.#batches = new Map(batches.map((batch) => [batch.task.metadata.uid, batch]));
  }

  /** Returns undefined if the probe was not sent, or if its result has not come back. */
  of(check: Check | undefined): Observation | undefined {
    const { words = [], report } = (check && this.#batches.get(check.from.metadata.uid)) ?? {};
    const result = report?.results[words.indexOf(JSON.stringify(check?.probe))];
    return (
      result && {
        ...result,
        probe: check!.probe,
        nowMs: report.nowMs,
        lagMs: report.lagMs,
        timeoutMs: report.timeoutMs,
      }
    );
  }

  reportOf(task: Task): ProbeReport | undefined {
    return this.#batches.get(task.metadata.uid)?.report;
  }

  /** Returns whether the task has ended since the objects were read, as in a rollout. */
  isGone(task: Task): boolean {
    return hasReason(this.#batches.get(task.metadata.uid)?.error, 'NotFound');
  }

  /** Returns whether the agent of the task's node was asked, and did not respond. */
  isAgentSilent(task: Task): boolean {
    const asked = [...this.#batches.values()].filter(
      (each) => each.task.spec.nodeName === task.spec.nodeName,
    );
    const isLost = ({ report, error }: Batch): boolean =>
      !report && (error === undefined || /cannot be reached/.test(messageOf(error)));
    const relevant = asked.filter(({ error }) => !hasReason(error, 'Forbidden'));
    return relevant.length > 0 && relevant.every(isLost);
  }

  /** Says why probes are missing. Most users may not enter the `optional` tasks, so that refusal is left out. */
  warnings(optional: readonly Task[] = []): string[] {
    const isOptional = (task: Task): boolean =>
      optional.some(({ metadata }) => metadata.uid === task.metadata.uid);
    const failed = [...this.#batches.values()].filter(
      ({ task, report, error }) => !report && !(isOptional(task) && hasReason(error, 'Forbidden')),
    );
    const [first] = failed;
    if (!first) return [];
    const others = failed.length > 1 ? ` and ${failed.length - 1} more` : '';
    return [
      `cannot test the connections of task ${first.task.metadata.name}${others}: ${reasonOf(first.error)}`,
    ];
  }
}

function reasonOf(error: unknown): string {
  if (error === undefined) return 'its node did not respond in time';
  if (hasReason(error, 'Forbidden')) return 'you may not run commands there (create tasks/exec)';
  // An older API server takes the request for an exec that lacks its upgrade.
  const isTooOld = hasReason(error, 'BadRequest') && /WebSocket|upgrade/i.test(messageOf(error));
  return isTooOld ? 'the API server is too old' : messageOf(error);
}
