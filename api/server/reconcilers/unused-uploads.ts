/**
 * Deletes the Uploads that nothing has used for a while. This loop runs in the API server, whose cache already
 * holds the Uploads; a controller would need a second copy. Every API server runs it.
 *
 * Invariant: an Upload stays while an unfinished object of its namespace names it in a volume. Only memory
 * records since when an Upload has been unused, so a restart postpones deletions but never causes one.
 */
import { Loop } from '../../../lib/loop.ts';
import { names } from '../../kinds/names.ts';
import type { Application } from '../../kinds/resources.ts';
import { resourcesWith } from '../../kinds/resources-by-trait.ts';
import { unusedUploadMs, uploadNamesIn } from '../../kinds/tasks/upload-volume.ts';
import { undefinedIf } from '../../meta/api-error.ts';
import { type AnyObject, splitKey } from '../../meta/object-meta.ts';
import { partsOfUpload } from '../access/node-references.ts';
import type { Backend } from '../call.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { checkPreconditions } from '../objects/object-lifecycle.ts';
import type { Decision } from '../writes/proposal.ts';

const intervalMs = 60_000;
/** The kinds that hold a task template. Pods are stored as Tasks. */
const templateKinds = [...resourcesWith(({ template }) => template), names.ControllerRevision];
const finishedPhases: readonly unknown[] = ['Complete', 'Succeeded', 'Failed'];

export class UnusedUploads {
  readonly #backend: Backend;
  readonly #loop: Loop;
  /** The time at which each unused Upload was first found unused, on the monotonic clock. */
  readonly #unusedSinceMs = new WeakMap<CachedObject, number>();

  constructor(backend: Backend) {
    const { clock, logger } = backend;
    this.#backend = backend;
    const step = (signal: AbortSignal): Promise<void> => this.#sweep(signal);
    this.#loop = new Loop({ name: 'unused-uploads', step, intervalMs, clock, logger });
  }

  start(): void {
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  async #sweep(signal: AbortSignal): Promise<void> {
    const { cache } = this.#backend;
    const uploads = [...cache.kind(names.Upload).list()];
    if (uploads.length === 0) return;
    for (const namespace of new Set(uploads.map(({ key }) => splitKey(key).namespace ?? ''))) {
      await cache.waitUntilCurrent();
      if (signal.aborted || cache.isRestoring) return;
      // Delete the expired Uploads concurrently, to leave a new job little time to start using one of them.
      await Promise.all(this.#expired(namespace).map((upload) => this.#remove(upload)));
    }
  }

  #expired(namespace: string): CachedObject[] {
    const { cache, clock } = this.#backend;
    const used = this.#usedNames(namespace);
    const nowMs = clock.monotonicMs();
    return [...cache.kind(names.Upload).list({ namespace })].filter((upload) => {
      if (used.has(splitKey(upload.key).name)) this.#unusedSinceMs.delete(upload);
      else if (!this.#unusedSinceMs.has(upload)) this.#unusedSinceMs.set(upload, nowMs);
      return nowMs - (this.#unusedSinceMs.get(upload) ?? nowMs) >= unusedUploadMs;
    });
  }

  #usedNames(namespace: string): Set<string> {
    const { cache } = this.#backend;
    const used = new Set<string>();
    for (const kind of templateKinds)
      for (const object of cache.kind(kind).list({ namespace }))
        if (object.bytes.includes('"upload":')) for (const name of object.fact(uploadsOf)) used.add(name);
    for (const application of cache.kind(names.Application).list({ namespace }))
      for (const name of application.fact(uploadsOfReleases)) used.add(name);
    for (const name of [...used])
      for (const part of cache.kind(names.Upload).get(`${namespace}/${name}`)?.fact(partsOfUpload) ?? [])
        used.add(part);
    return used;
  }

  /** Keeps an Upload that was rewritten or recreated after it expired, because its unused time starts again. */
  async #remove({ key, revision }: CachedObject): Promise<void> {
    const { kinds, objects } = this.#backend;
    const { group, version, plural } = names.Upload;
    const kind = kinds.byPlural(group, version, plural)?.kind;
    if (!kind) return;
    const decide: Decision = (current) => {
      checkPreconditions(kind, current.read(), { resourceVersion: String(revision) });
      return { type: 'remove' };
    };
    await objects.change(kind, key, decide, { dryRun: false }).catch(undefinedIf('NotFound', 'Conflict'));
  }
}

/** Returns the Uploads that a rollback of an application may need. */
function uploadsOfReleases(object: AnyObject): string[] {
  return (object as Application).status.releases?.flatMap(({ uploads = [] }) => uploads) ?? [];
}

/** Returns the Uploads in all volumes of an object. */
function uploadsOf(object: AnyObject): string[] {
  // A failed Workflow can be retried, so only jobs and tasks release their Uploads when they finish.
  const isRun = object.kind === names.Job.kind || object.kind === names.Task.kind;
  if (isRun && finishedPhases.includes(object.status?.['phase'])) return [];
  return uploadNamesIn(JSON.stringify(object));
}
