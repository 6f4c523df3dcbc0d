/**
 * Updates the usage in the status of every ResourceQuota. Every API server runs this loop and computes the
 * same values. Once one server has written an update, the others have nothing to write.
 */

import type { Timer } from '../../../lib/clock.ts';
import { sameJson } from '../../../lib/json.ts';
import { Loop } from '../../../lib/loop.ts';
import { names } from '../../kinds/names.ts';
import { shownAmount } from '../../kinds/quotas/quota-usage.ts';
import type { ResourceQuota } from '../../kinds/quotas/resource-quota.ts';
import { undefinedIfNotFound } from '../../meta/api-error.ts';
import type { Backend } from '../call.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { KindCache } from '../watch/kind-cache.ts';
import type { Change } from '../writes/proposal.ts';

const idleMs = 60_000;
/** The debounce delay that combines a burst of changes into one status write. */
const gatherMs = 200;

export class QuotaStatus {
  readonly #backend: Backend;
  readonly #loop: Loop;
  #unsubscribe: () => void = () => {};
  #timer: Timer | undefined;

  constructor(backend: Backend) {
    const { clock, logger } = backend;
    this.#backend = backend;
    const step = (signal: AbortSignal): Promise<void> => this.#settle(signal);
    this.#loop = new Loop({ name: 'quota-status', step, intervalMs: idleMs, clock, logger });
  }

  start(): void {
    const wake = (): void => this.#wakeSoon();
    this.#backend.quotaUsage.onChange = wake;
    this.#unsubscribe = this.#quotas.subscribe({ onEvent: wake, onReset: wake });
    this.#loop.start();
  }

  async stop(): Promise<void> {
    this.#unsubscribe();
    this.#timer?.cancel();
    await this.#loop.stop();
  }

  get #quotas(): KindCache {
    return this.#backend.cache.kind(names.ResourceQuota);
  }

  #wakeSoon(): void {
    this.#timer ??= this.#backend.clock.after(gatherMs, () => {
      this.#timer = undefined;
      this.#loop.wake();
    });
  }

  async #settle(signal: AbortSignal): Promise<void> {
    const { cache, kinds, objects } = this.#backend;
    if (this.#quotas.size === 0) return;
    await cache.waitUntilCurrent();
    const { group, version, plural } = names.ResourceQuota;
    const kind = kinds.byPlural(group, version, plural)?.kind;
    for (const quota of [...this.#quotas.list()]) {
      if (signal.aborted || !kind) return;
      const decide = (current: CachedObject): Change => this.#withStatus(current);
      if (sameJson(quota.parse(), this.#withStatus(quota).object)) continue;
      await objects.change(kind, quota.key, decide, { dryRun: false }).catch(undefinedIfNotFound);
    }
  }

  #withStatus(quota: CachedObject): Extract<Change, { type: 'put' }> {
    const object = quota.parse<ResourceQuota>();
    const { hard = {} } = object.spec ?? {};
    const amounts = this.#backend.quotaUsage.of(quota);
    const used = Object.fromEntries(
      Object.keys(hard).map((name) => [name, shownAmount(name, amounts[name] ?? 0)]),
    );
    return { type: 'put', object: { ...object, status: { hard, used } } };
  }
}
