/**
 * Tracks each framework's resource usage by role. It is updated incrementally on each task change, because
 * there may be many tasks.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Change } from '../../client/informer.ts';
import { originOf } from '../tasks/origin.ts';

interface Use {
  framework: string;
  role: string;
  amounts: ResourceAmounts;
}

export class FrameworkUsage {
  /**
   * The resource usage of each task that is bound to a node and has not terminated, keyed by the task's
   * `namespace/name`.
   */
  readonly #tasks = new Map<string, Use>();
  readonly #frameworks = new Map<string, Map<string, ResourceAmounts>>();
  readonly #changed = new Set<string>();

  taskChanged({ type, object }: Change<Task>): void {
    const key = keyOf(object);
    const [before, now] = [this.#tasks.get(key), type === 'deleted' ? undefined : useOf(object)];
    this.#tasks.delete(key);
    if (now) this.#tasks.set(key, now);
    this.#count(before, -1);
    this.#count(now, 1);
  }

  /** Returns the framework's usage by role. */
  of(framework: string): ReadonlyMap<string, ResourceAmounts> {
    return this.#frameworks.get(framework) ?? new Map();
  }

  /** Returns the frameworks whose usage may have changed since the last call. */
  takeChanged(): string[] {
    const changed = [...this.#changed];
    this.#changed.clear();
    return changed;
  }

  #count(use: Use | undefined, times: 1 | -1): void {
    if (!use) return;
    const { framework, role, amounts } = use;
    const roles = this.#frameworks.get(framework) ?? new Map<string, ResourceAmounts>();
    this.#frameworks.set(framework, roles);
    const sum = roles.get(role) ?? {};
    addAmounts(sum, amounts, times);
    roles.set(role, sum);
    this.#changed.add(framework);
  }
}

function useOf(task: Task): Use | undefined {
  const { spec, status } = task;
  const origin = spec.nodeName === undefined || isTerminal(status.phase) ? undefined : originOf(task);
  return origin && { framework: origin.framework, role: origin.role, amounts: taskRequests(spec) };
}
