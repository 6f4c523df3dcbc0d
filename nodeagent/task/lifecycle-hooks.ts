/**
 * Runs a task's lifecycle hooks in the background, so that they do not block the task's sync loop. When a
 * hook finishes, it triggers a sync, which collects the result.
 *
 * Invariant: an agent process runs each hook once per container. If the agent restarts before a hook's result
 * is recorded, it runs that hook again.
 */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { Clock } from '../../lib/clock.ts';
import { type ContainerVariables, type Outcome, runHandler, type TaskAddress } from '../probes/handler.ts';
import type { Runtime } from '../runtime/runtime.ts';

export type HookName = 'postStart' | 'preStop';

export interface LifecycleHooksOptions {
  runtime: Pick<Runtime, 'run'>;
  place: () => TaskAddress;
  variablesOf: ContainerVariables;
  /** Called when a hook finishes. */
  onEnd: () => void;
  clock: Clock;
}

interface HookRun {
  abort: AbortController;
  ended: Promise<void>;
  outcome?: Outcome;
}

export class LifecycleHooks {
  readonly #options: LifecycleHooksOptions;
  /**
   * The lifecycle hooks that have been started, including finished ones. The key is the container ID and the
   * hook name, separated by a space.
   */
  readonly #runs = new Map<string, HookRun>();

  constructor(options: LifecycleHooksOptions) {
    this.#options = options;
  }

  /** Starts the hook if it has not been started. Returns its outcome, or undefined while it is running. */
  run(name: HookName, cid: string, { container, timeoutMs }: { container: Container; timeoutMs: number }) {
    const key = `${cid} ${name}`;
    const known = this.#runs.get(key);
    if (known) return known.outcome;
    const { runtime, place, variablesOf, clock, onEnd } = this.#options;
    const abort = new AbortController();
    const target = { container, cid, ...place(), variablesOf, runtime };
    const hook = container.lifecycle?.[name] ?? {};
    const run: HookRun = {
      abort,
      ended: runHandler(hook, target, { timeoutMs, clock, signal: abort.signal }).then((outcome) => {
        run.outcome = outcome;
        onEnd();
      }),
    };
    this.#runs.set(key, run);
    return undefined;
  }

  /** Cancels the lifecycle hooks of all containers whose IDs are not in `cids`. */
  keepOnly(cids: ReadonlySet<string>): void {
    for (const [key, { abort }] of this.#runs) {
      if (cids.has(key.slice(0, key.indexOf(' ')))) continue;
      abort.abort();
      this.#runs.delete(key);
    }
  }

  async stop(): Promise<void> {
    const runs = [...this.#runs.values()];
    for (const { abort } of runs) abort.abort();
    await Promise.all(runs.map(({ ended }) => ended));
  }
}
