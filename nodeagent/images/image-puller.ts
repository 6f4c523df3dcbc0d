/**
 * Provides images for containers that are about to start. An image is returned immediately if it is already
 * on the node and the task is allowed to use it. Other images are pulled in the background, and the task's
 * sync loop is woken when the pull finishes.
 *
 *   requested ─▶ pulling ─▶ ready
 *                   └─▶ failed (ErrImagePull) ─▶ backing off (ImagePullBackOff, 10 s × 2 … 5 min) ─▶ pulling
 */

import {
  formatReference,
  type ImageName,
  parseReference,
  pinToDigest,
} from '../../api/kinds/tasks/image-reference.ts';
import type { PullFailure } from '../../api/kinds/tasks/pull-failure.ts';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { type Credential, credentialsFor, fingerprint } from '../../api/registry/credentials.ts';
import type { Clock } from '../../lib/clock.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { exponentialDelayMs } from '../../lib/loop.ts';
import { readAccess } from './image-access.ts';
import { lookUpImageName } from './image-names.ts';
import { ImagePulls, type PulledImage, type PullOptions } from './image-pull.ts';
import { findImage, imageAt, type ReadyImage, touchImage } from './image-store.ts';
import { type ProgressReporter, silentReport } from './progress-report.ts';
import { DiagnosedPullError } from './pull-diagnosis.ts';
import { defaultPullPolicy, type PullPolicy, storedPullPolicy } from './pull-policy.ts';
import { namespaceFingerprint, type StoredSource, storedName } from './registry/cluster-registry.ts';

export interface PullerOptions extends PullOptions {
  clock: Clock;
}

export interface ImageRequest {
  /**
   * Identifies the container that needs the image. This identifier stays the same when the container
   * restarts.
   */
  owner: string;
  image: string;
  policy?: PullPolicy;
  /** Set if the task's namespace stores images of this name. `policy` then does not apply. */
  stored?: StoredSource;
  /** Whether the image is for a volume, which needs it as one directory. */
  isVolume?: boolean;
  /** Returns the task's registry credentials. Called only when they are needed. */
  logins: () => Promise<Credential[]>;
  /** Called when the pull finishes, whether it succeeded or failed. */
  wake: () => void;
  onEvent: (type: 'Normal' | 'Warning', reason: string, message: string) => void;
}

export type EnsureImageResult = { state: 'ready'; image: ReadyImage; imageID: string } | Waiting;

interface Waiting {
  state: 'waiting';
  reason: string;
  message: string;
  retryAtMs: number;
  pullFailure?: PullFailure;
}

interface FailedPull extends Pick<Waiting, 'reason' | 'message' | 'pullFailure'> {
  state: 'failed';
  failures: number;
  failedMs: number;
}

type Pull = { image: string } & (
  | { state: 'pulling'; progress: string; previous: FailedPull | undefined }
  | { state: 'pulled'; imageID: string; digest: string }
  | FailedPull
);

const pullsAtOnce = 3;
const pullBackoff = { baseMs: 10_000, maxMs: 300_000 };
/** How long a container shows ErrImagePull before it changes to ImagePullBackOff. */
const failureShownMs = 2000;
const recheckMs = 10_000;

export class ImagePuller {
  readonly #options: PullerOptions;
  readonly #work: ImagePulls;
  readonly #pulls = new Map<string, Pull>();
  readonly #slots = new InFlightLimit(pullsAtOnce);
  readonly #stopped = new AbortController();
  readonly #inFlight = new Set<Promise<unknown>>();

  constructor(options: PullerOptions) {
    this.#options = options;
    this.#work = new ImagePulls(options);
  }

  /**
   * Returns the image if it is ready, and otherwise starts a pull if allowed. Image, registry and network
   * errors are returned as a waiting state, not thrown.
   */
  async ensure(request: ImageRequest): Promise<EnsureImageResult> {
    const { directory, clock } = this.#options;
    const { stored } = request;
    const written = parseReference(request.image);
    if (written === undefined) return this.#refuse(request);
    const name = stored?.digest === undefined ? written : storedName(written, stored);
    const normal = formatReference(name);
    // If the container's image has changed, discard the state of its previous pull.
    if (this.#pulls.get(request.owner)?.image !== normal) this.#pulls.delete(request.owner);
    const done = this.#takePulled(request.owner);
    if (done) return this.#ready(done.digest, done.imageID);
    const running = this.#pulls.get(request.owner);
    if (running?.state === 'pulling') return this.#pulling(normal, running.progress, running.previous);

    const here = await findImage(directory, normal);
    const known = await lookUpImageName(directory, normal);
    // A task of another namespace may have pulled a public image under the name that this namespace stores.
    const isNamesake = stored && name.digest === undefined && known?.origin === 'pulled';
    const isAllowed = here && !isNamesake && (await this.#mayUse(here.digest, name, request));
    const policy = stored ? storedPullPolicy(stored) : (request.policy ?? defaultPullPolicy(name, known));
    if (policy === 'Never' && !isAllowed) {
      const message = stored ? notStoredMessage(normal, stored) : neverMessage(normal, here);
      request.onEvent('Warning', 'ErrImageNeverPull', message);
      return this.#wait('ErrImageNeverPull', message);
    }
    if (here && isAllowed && policy !== 'Always') {
      this.#pulls.delete(request.owner);
      await touchImage(directory, here.digest, clock.now());
      const isPinned = known?.origin === 'pulled' || name.digest !== undefined;
      return {
        state: 'ready',
        image: here,
        imageID: isPinned ? pinToDigest(name, here.digest) : here.digest,
      };
    }
    const failed = running?.state === 'failed' ? running : undefined;
    const pause = failed && this.#pauseAfter(failed, normal);
    if (pause) return { ...pause, pullFailure: failed.pullFailure };
    this.#start(name, request, failed);
    return this.#pulling(normal, '', failed);
  }

  /**
   * Drops a container's pull state. A pull in progress continues, so that other containers can use the image.
   */
  forget(owner: string): void {
    this.#pulls.delete(owner);
  }

  /** Pulls an image with the node's own credentials, on behalf of no task. Throws ApiError. */
  async pull(
    reference: string,
    report: ProgressReporter = silentReport,
  ): Promise<{ name: string; digest: string }> {
    const name = parseReference(reference);
    if (name === undefined) throw new ApiError('BadRequest', notReference(reference));
    const { digest } = await this.#queuePull(name, { logins: async () => [], report });
    return { name: formatReference(name), digest };
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new ApiError('ServiceUnavailable', 'the node agent is shutting down'));
    await Promise.allSettled(this.#inFlight);
  }

  #takePulled(owner: string): Extract<Pull, { state: 'pulled' }> | undefined {
    const pull = this.#pulls.get(owner);
    if (pull?.state !== 'pulled') return undefined;
    this.#pulls.delete(owner);
    return pull;
  }

  async #ready(digest: string, imageID: string): Promise<EnsureImageResult> {
    const { directory, clock } = this.#options;
    await touchImage(directory, digest, clock.now());
    const image = await imageAt(directory, digest);
    return image
      ? { state: 'ready', image, imageID }
      : this.#wait(
          'ErrImagePull',
          'the image was pulled, but was removed from the node before the container could use it; the agent will retry',
        );
  }

  #refuse({ image, onEvent }: ImageRequest): EnsureImageResult {
    const message = notReference(image);
    onEvent('Warning', 'InspectFailed', message);
    return this.#wait('InvalidImageName', message);
  }

  #pulling(normal: string, progress: string, previous: FailedPull | undefined): Waiting {
    const message = `pulling image ${normal}${progress === '' ? '' : `: ${progress}`}`;
    if (!previous?.pullFailure) return this.#wait('ContainerCreating', message);
    // The cause stays visible, because a retry against a host that drops packets takes a minute.
    const retrying = this.#wait('ContainerCreating', `${message}; the last attempt ${previous.message}`);
    return { ...retrying, pullFailure: previous.pullFailure };
  }

  #wait(reason: string, message: string, pauseMs = recheckMs): Waiting {
    return { state: 'waiting', reason, message, retryAtMs: this.#options.clock.now() + pauseMs };
  }

  /**
   * Returns the container's waiting state (reason and message) after a failed image pull. Returns undefined
   * once the backoff has expired.
   */
  #pauseAfter(pull: FailedPull, normal: string): Waiting | undefined {
    const { failedMs, failures, reason, message } = pull;
    const agoMs = this.#options.clock.monotonicMs() - failedMs;
    if (agoMs < failureShownMs) return this.#wait(reason, message, failureShownMs - agoMs);
    const leftMs = backoffMs(failures) - agoMs;
    const backOff = `Back-off pulling image ${JSON.stringify(normal)}: ${message}`;
    return leftMs > 0 ? this.#wait('ImagePullBackOff', backOff, leftMs) : undefined;
  }

  #start(name: ImageName, request: ImageRequest, previous: FailedPull | undefined): void {
    const { clock } = this.#options;
    const image = formatReference(name);
    const pull: Pull = { state: 'pulling', image, progress: '', previous };
    this.#pulls.set(request.owner, pull);
    const quoted = JSON.stringify(image);
    request.onEvent('Normal', 'Pulling', `pulling image ${quoted}`);
    const startedMs = clock.monotonicMs();
    const settle = (outcome: Pull, event: Parameters<ImageRequest['onEvent']>): void => {
      if (this.#pulls.get(request.owner) !== pull) return;
      this.#pulls.set(request.owner, outcome);
      request.onEvent(...event);
      request.wake();
    };
    const report: ProgressReporter = (progress) => {
      pull.progress = progress;
    };
    void this.#queuePull(name, { ...request, report }).then(
      ({ digest, namedDigest }) => {
        const seconds = ((clock.monotonicMs() - startedMs) / 1000).toFixed(1);
        settle({ state: 'pulled', image, digest, imageID: pinToDigest(name, namedDigest) }, [
          ...(['Normal', 'Pulled'] as const),
          `pulled image ${quoted} in ${seconds} s`,
        ]);
      },
      (error: unknown) => {
        const message = `failed to pull image ${quoted}: ${asApiError(error).message}`;
        const pullFailure = error instanceof DiagnosedPullError ? error.failure : undefined;
        const failures = (previous?.failures ?? 0) + 1;
        const failure = { reason: 'ErrImagePull', message, pullFailure, failedMs: clock.monotonicMs() };
        settle({ state: 'failed', image, failures, ...failure }, ['Warning', 'Failed', message]);
      },
    );
  }

  async #queuePull(
    name: ImageName,
    {
      logins,
      stored,
      isVolume,
      report,
    }: Pick<ImageRequest, 'logins' | 'stored' | 'isVolume'> & { report: ProgressReporter },
  ): Promise<PulledImage> {
    const { signal } = this.#stopped;
    report('waiting for other image pulls to finish');
    const pulling = this.#slots.run(async () => {
      signal.throwIfAborted();
      return this.#work.pull({ name, logins: await logins(), stored, isVolume, signal, report });
    });
    this.#inFlight.add(pulling);
    try {
      return await pulling;
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      this.#inFlight.delete(pulling);
    }
  }

  /**
   * Reports whether the task may use an image that is already on the node. For a private image, the task must
   * have credentials that the registry has accepted for that image before.
   */
  async #mayUse(digest: string, name: ImageName, { logins, stored }: ImageRequest): Promise<boolean> {
    const access = await readAccess(this.#options.directory, digest);
    if (access === 'everybody') return true;
    if (stored) return access.has(namespaceFingerprint(stored));
    const own = credentialsFor(await logins(), name);
    return own.some((login) => access.has(fingerprint(login, name)));
  }
}

export function backoffMs(failures: number): number {
  return exponentialDelayMs(pullBackoff, failures);
}

function notReference(image: string): string {
  return `${JSON.stringify(image)} is not a valid image reference; expected a name such as busybox, registry.example/app:1.2 or app@sha256:…`;
}

function notStoredMessage(normal: string, { namespace }: StoredSource): string {
  return `image ${normal} is not stored in the namespace "${namespace}", and a name that the namespace has stored is never pulled from another registry; build it with 'gantry build', or see 'gantry image list'`;
}

function neverMessage(normal: string, here: ReadyImage | undefined): string {
  return here
    ? `image ${normal} is on the node, but it is private, and the task has none of the credentials that were used to pull the image; add those to imagePullSecrets, or change imagePullPolicy from Never so that the registry can verify the task's credentials`
    : `image ${normal} is not on the node, and may not be pulled (imagePullPolicy: Never): build it with 'gantry build', or load its archive with 'gantry image load'`;
}
