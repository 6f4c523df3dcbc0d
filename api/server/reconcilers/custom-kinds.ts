/**
 * Reconciles CustomResourceDefinitions (CRDs) from the watch cache. Serves the kinds of established CRDs,
 * updates CRD statuses, and deletes the custom resources of terminating CRDs.
 *
 * Invariant: a custom kind is served if and only if its cached CRD has Established=True. All API servers
 * therefore converge on the same kinds. Once this server reports a CRD as established, a client can use the
 * CRD's kinds on this server immediately.
 */

import { sameJson } from '../../../lib/json.ts';
import { Loop } from '../../../lib/loop.ts';
import { isBuiltIn } from '../../kinds/custom/built-in.ts';
import { customKinds, storedKind } from '../../kinds/custom/custom-kind.ts';
import type { CustomResourceDefinition } from '../../kinds/custom/custom-resource-definition.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { customResourceFinalizer, names } from '../../kinds/names.ts';
import { undefinedIfNotFound } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { withoutFinalizer } from '../../meta/object-meta.ts';
import type { Backend } from '../call.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { isDoneDeleting, markDeleted } from '../objects/object-lifecycle.ts';
import { mapConcurrently } from '../transactions/concurrency.ts';
import type { KindCache, KindEvent } from '../watch/kind-cache.ts';
import type { Change } from '../writes/proposal.ts';
import { decideDefinitions, isEstablished, type SeenDefinition } from './decide-definitions.ts';
import { DefinitionNames } from './definition-names.ts';

const idleMs = 60_000;
/** How often to recheck a terminating CRD whose objects are blocked by finalizers. */
const emptyingMs = 200;

interface Served {
  /** A fingerprint of the CRD from which the kinds were built, used to detect changes. */
  origin: string;
  kinds: AnyKind[];
}

export class CustomKinds {
  readonly #backend: Backend;
  readonly #builtin: readonly AnyKind[];
  readonly #definitionKind: AnyKind | undefined;
  readonly #served = new Map<string, Served>();
  readonly #names = new DefinitionNames();
  /** The CRDs that the next reconcile must examine. */
  readonly #pending = new Set<string>();
  readonly #loop: Loop;
  #unsubscribe: () => void = () => {};

  constructor(backend: Backend) {
    this.#backend = backend;
    this.#builtin = backend.kinds.all().map(({ kind }) => kind);
    const { group, version, plural } = names.CustomResourceDefinition;
    this.#definitionKind = backend.kinds.byPlural(group, version, plural)?.kind;
    const { clock, logger } = backend;
    this.#loop = new Loop({
      name: 'custom-kinds',
      step: (signal) => this.#settle(signal),
      intervalMs: idleMs,
      backoff: { baseMs: 100, maxMs: 5_000 },
      clock,
      logger,
    });
  }

  /** Starts serving the established CRDs. The cache must already be synced. */
  start(): void {
    if (!this.#definitionKind) return;
    this.#unsubscribe = this.#cache.subscribe({
      onEvent: (event) => this.#onEvent(event),
      onReset: () => this.#serveAll(),
    });
    this.#serveAll();
    this.#loop.start();
  }

  async stop(): Promise<void> {
    this.#unsubscribe();
    await this.#loop.stop();
  }

  get #cache(): KindCache {
    return this.#backend.cache.kind(names.CustomResourceDefinition);
  }

  #onEvent({ type, object }: KindEvent): void {
    this.#observe(object.key, type === 'DELETED' ? undefined : definitionOf(object));
  }

  #serveAll(): void {
    for (const name of this.#names.keys) if (!this.#cache.get(name)) this.#observe(name, undefined);
    for (const object of this.#cache.list()) this.#observe(object.key, definitionOf(object));
  }

  #observe(name: string, definition: CustomResourceDefinition | undefined): void {
    // Recheck the CRDs that competed with this one for a name, because the name may now be free.
    for (const key of this.#names.withCompetitors([name])) this.#pending.add(key);
    this.#names.set(name, definition);
    this.#serve(name, definition);
    this.#loop.wake();
  }

  #serve(name: string, definition: CustomResourceDefinition | undefined): void {
    const before = this.#served.get(name);
    const isServed = definition !== undefined && isEstablished(definition) && !isBuiltIn(definition);
    const origin = isServed ? fingerprintOf(definition) : '';
    if ((before?.origin ?? '') === origin) return;
    const { kinds, hubs } = this.#backend;
    for (const kind of before?.kinds ?? []) {
      kinds.remove(kind);
      hubs.end(kind);
    }
    this.#served.delete(name);
    if (!isServed) return;
    const served = { origin, kinds: customKinds(definition) };
    this.#served.set(name, served);
    for (const kind of served.kinds) kinds.put(kind);
  }

  async #settle(signal: AbortSignal): Promise<number | undefined> {
    if (this.#pending.size === 0) return undefined;
    await this.#backend.cache.waitUntilCurrent();
    const keys = [...this.#names.withCompetitors(this.#pending)].sort();
    this.#pending.clear();
    try {
      await this.#reconcile(keys, signal);
    } catch (error) {
      for (const key of keys) this.#pending.add(key);
      throw error;
    }
    return this.#pending.size > 0 ? emptyingMs : undefined;
  }

  /** Updates the status of the given CRDs, and continues the cleanup of those that are terminating. */
  async #reconcile(keys: readonly string[], signal: AbortSignal): Promise<void> {
    const seen: SeenDefinition[] = keys
      .flatMap((key) => this.#cache.get(key) ?? [])
      .map((object) => ({ definition: definitionOf(object), revision: object.revision }));
    const groups = new Set(seen.map(({ definition }) => definition.spec.group));
    const builtin = this.#builtin.filter(({ group }) => groups.has(group));
    const statuses = decideDefinitions(seen, builtin, this.#backend.clock.now());
    for (const { definition } of seen) {
      if (signal.aborted) return;
      const { name } = definition.metadata;
      const status = statuses.get(name);
      if (!sameJson(definition.status, status))
        await this.#change(definition, (current) => ({ ...current, status: status ?? {} }));
      else if (isHeld(definition) && !(await this.#empty(definition))) this.#pending.add(name);
    }
  }

  /**
   * Updates a CRD, unless another client has modified it since it was read. Skipping the update is safe,
   * because that modification triggers another reconcile.
   */
  async #change(
    { metadata }: CustomResourceDefinition,
    change: (current: AnyObject) => AnyObject,
  ): Promise<void> {
    const decide = (current: CachedObject): Change => {
      const object = current.parse();
      if (
        object.metadata.uid !== metadata.uid ||
        object.metadata.resourceVersion !== metadata.resourceVersion
      )
        return { type: 'put', object };
      const next = change(object);
      return isDoneDeleting(next) ? { type: 'remove' } : { type: 'put', object: next };
    };
    await this.#backend.objects
      .change(this.#definitionKind!, metadata.name, decide, { dryRun: false })
      .catch(undefinedIfNotFound);
  }

  /**
   * Deletes the custom resources of a terminating CRD. When none remain, removes the CRD's finalizer and
   * returns true. If the CRD describes a kind that Gantry has built in, only the finalizer is removed and the
   * objects are kept.
   */
  async #empty(definition: CustomResourceDefinition): Promise<boolean> {
    const { cache, objects, clock } = this.#backend;
    if (isBuiltIn(definition)) {
      await this.#change(definition, (object) => withoutFinalizer(object, customResourceFinalizer));
      return true;
    }
    // Skip version conversion: deletion changes only metadata, and the conversion webhook is often already
    // uninstalled.
    const { storageVersion: _version, conversion: _conversion, ...kind } = storedKind(definition);
    const { keys } = cache.kind(kind);
    if (keys.length === 0) {
      await this.#change(definition, (object) => withoutFinalizer(object, customResourceFinalizer));
      return true;
    }
    const decide = (current: CachedObject): Change => {
      // A restore can cancel the CRD's deletion during this pass.
      if (!cache.isTerminating(names.CustomResourceDefinition, definition.metadata.name))
        return { type: 'put', object: current.parse() };
      const next = markDeleted(kind, current.parse(), {}, clock.now());
      return isDoneDeleting(next) ? { type: 'remove' } : { type: 'put', object: next };
    };
    await mapConcurrently(keys, 32, async (key) => {
      await objects.change(kind, key, decide, { dryRun: false }).catch(undefinedIfNotFound);
    });
    return false;
  }
}

function definitionOf(object: CachedObject): CustomResourceDefinition {
  return object.parse<CustomResourceDefinition>();
}

/** Returns a fingerprint of all CRD fields that affect how the API server serves the custom kind. */
function fingerprintOf({ metadata, spec, status }: CustomResourceDefinition): string {
  return JSON.stringify([
    metadata.uid,
    spec,
    status?.acceptedNames,
    metadata.deletionTimestamp !== undefined,
  ]);
}

function isHeld({ metadata }: CustomResourceDefinition): boolean {
  return (
    metadata.deletionTimestamp !== undefined &&
    metadata.finalizers?.includes(customResourceFinalizer) === true
  );
}
