/**
 * Resolves an image's tag and verifies its signature for admission. Concurrent requests share one lookup.
 *
 * Invariant: only verified digests are cached, never tags, and no namespace benefits from another's credentials.
 */
import { RecentMap } from '../../../lib/recent-map.ts';
import { formatReference, pinToDigest } from '../../kinds/tasks/image-reference.ts';
import { ApiError } from '../../meta/api-error.ts';
import { checkSignatures, recordedIndexOf } from '../../registry/cosign.ts';
import { currentPin, namespaceUidOf } from '../admission/stored-images.ts';
import type { Backend, ImageCheck } from '../call.ts';
import { remoteRepository, storedRepository } from './repository-readers.ts';

const timeoutMs = 8000;
/** After a registry times out, its lookups fail at once for this long, so that controllers serve other workloads. */
const backoffMs = 30_000;
const verifiedMs = 600_000;

export class ImageVerifier {
  readonly #backend: Backend;
  readonly #running = new Map<string, Promise<string>>();
  readonly #verifiedUntilMs = new RecentMap<string, number>(10_000);
  readonly #backoffUntilMs = new RecentMap<string, number>(1000);

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  async verify(check: ImageCheck): Promise<string> {
    const { name, logins } = check;
    if (name.digest !== undefined && this.#isVerified(check, name.digest)) return name.digest;
    const key = this.#key(check, JSON.stringify([name, logins]));
    const running =
      this.#running.get(key) ?? this.#withTimeout(check).finally(() => this.#running.delete(key));
    this.#running.set(key, running);
    return running;
  }

  async #withTimeout(check: ImageCheck): Promise<string> {
    const { clock } = this.#backend;
    const key = this.#key(check, check.name.registry);
    const timedOut = new ApiError(
      'Timeout',
      `its registry did not respond within ${timeoutMs / 1000} s; try again later`,
    );
    if (clock.monotonicMs() < (this.#backoffUntilMs.get(key) ?? 0)) throw timedOut;
    const abort = new AbortController();
    const timer = clock.after(timeoutMs, () => abort.abort());
    try {
      return await this.#lookUp(check, abort.signal);
    } catch (error) {
      if (!abort.signal.aborted) throw error;
      this.#backoffUntilMs.set(key, clock.monotonicMs() + backoffMs);
      throw timedOut;
    } finally {
      timer.cancel();
      // Closes the responses that a registry has not finished, such as the body of a redirect.
      abort.abort();
    }
  }

  async #lookUp(check: ImageCheck, signal: AbortSignal): Promise<string> {
    const { cache, clock } = this.#backend;
    const { namespace, name, policy } = check;
    const stored = currentPin(cache, namespace, formatReference(name));
    const repository = stored
      ? storedRepository(this.#backend, { ...check, namespaceUid: stored.namespaceUid }, signal)
      : remoteRepository(check, signal);
    const digest = name.digest ?? (await repository.digest(name.tag!));
    if (this.#isVerified(check, digest)) return digest;
    const { publicKeys } = policy.spec;
    let result = await checkSignatures(repository, digest, publicKeys);
    // A stored image can be one platform of an image whose index is signed.
    const index = stored && result !== 'verified' ? await recordedIndexOf(repository, digest) : undefined;
    if (index !== undefined) result = await checkSignatures(repository, index, publicKeys);
    if (result === 'unsigned')
      throw new Error(`${digest} has no signature; sign it with 'cosign sign --key'`);
    if (result === 'untrusted') throw new Error(`${digest} is signed, but not with a key of the policy`);
    this.#verifiedUntilMs.set(this.#key(check, pinToDigest(name, digest)), clock.monotonicMs() + verifiedMs);
    return digest;
  }

  #isVerified(check: ImageCheck, digest: string): boolean {
    const untilMs = this.#verifiedUntilMs.get(this.#key(check, pinToDigest(check.name, digest))) ?? 0;
    return this.#backend.clock.monotonicMs() < untilMs;
  }

  #key({ namespace, policy: { metadata } }: ImageCheck, subject: string): string {
    return [
      namespaceUidOf(this.#backend.cache, namespace),
      metadata.uid,
      metadata.resourceVersion,
      subject,
    ].join(' ');
  }
}
