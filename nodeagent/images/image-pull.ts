/**
 * Performs an image pull: resolves the name to a digest, checks access and downloads the image.
 *
 * Invariant: concurrent pulls of the same digest with the same credentials share one download. A pull has no
 * overall timeout; each step times out when it stops receiving data.
 */

import { mkdir } from 'node:fs/promises';
import { formatReference, type ImageName, pinToDigest } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { type Credential, fingerprint } from '../../api/registry/credentials.ts';
import type { FoundManifest, Repository } from '../../api/registry/registry-client.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import type { FreeDiskSpace } from './disk-space.ts';
import { isAllowed, makePublic, readAccess } from './image-access.ts';
import { fetchImage, isCacheable, isUnavailable } from './image-fetch.ts';
import { lookUpImageName, writeName } from './image-names.ts';
import { manifestOf, type ResolvedImage, resolveImage } from './image-resolve.ts';
import { imageAt } from './image-store.ts';
import type { LayerCache } from './layer-cache.ts';
import type { ProgressReporter } from './progress-report.ts';
import { withDiagnosis } from './pull-diagnosis.ts';
import { namespaceFingerprint, resolveStoredImage, type StoredSource } from './registry/cluster-registry.ts';
import { Connections } from './registry/connections.ts';
import type { ImagePeers, PeerFetch } from './registry/image-peers.ts';
import { nodeRegistryCredentials } from './registry/node-credentials.ts';
import { endpointsOf, noRegistries, type Registries, registryAt } from './registry/registries.ts';
import { type UserLogins, userLoginsFor } from './registry/supervisor-client.ts';

export interface PullOptions {
  directory: string;
  registries?: Registries;
  /** The path of a Docker config file with the node's registry credentials. It is read on every pull. */
  authFile?: string;
  /** Set in a local cluster; see registry/supervisor-client.ts. */
  supervisorSocket?: string | undefined;
  /** Whether the local cluster has no outbound traffic, as with `--offline`. */
  isOffline?: boolean;
  layerCache?: LayerCache | undefined;
  freeDiskSpace?: FreeDiskSpace;
  /** Peer nodes that may have the image. If unset, only registries are used. */
  peers?: Pick<ImagePeers, 'during'>;
  /** The connection through which stored images are pulled. */
  cluster?: ClusterConfig;
  /** The command that runs layers/main.ts. If unset, each image is unpacked into one directory. */
  layerUnpacker?: readonly string[] | undefined;
}

export interface PullParams {
  name: ImageName;
  /** The task's registry credentials. The node's own credentials are in `authFile`. */
  logins: readonly Credential[];
  /** Set for an image in the cluster's registry. */
  stored?: StoredSource;
  /** Whether the image is for a volume, which needs it as one directory. */
  isVolume?: boolean | undefined;
  signal: AbortSignal;
  report: ProgressReporter;
}

export interface PulledImage {
  digest: string;
  /**
   * The digest that the image name resolves to. For a multi-platform image, this is the digest of the image
   * index. In that case it differs from the `digest` field, which identifies the image for this node's
   * platform.
   */
  namedDigest: string;
}

/** The repositories from which a pull downloads, and the credential to which that restricts the image. */
interface Source extends Pick<FetchParams, 'print'> {
  resolved: ResolvedImage;
}

interface Fetching {
  done: Promise<void>;
  reports: Set<ProgressReporter>;
}

export class ImagePulls {
  readonly #options: PullOptions & { registries: Registries };
  readonly #fetches = new Map<string, Fetching>();
  #connections: Connections | undefined;

  constructor(options: PullOptions) {
    this.#options = { registries: noRegistries, ...options };
  }

  /** Pulls an image and returns its digests. Throws ApiError on failure. */
  async pull(params: PullParams): Promise<PulledImage> {
    const { supervisorSocket, registries, isOffline = false } = this.#options;
    const { name, stored } = params;
    params.report('contacting the registry');
    const { logins, isIncomplete } = await this.#nodeLogins(params);
    try {
      return await this.#pull(params, logins);
    } catch (error) {
      // Make the next pull reload the TLS certificates, because the currently loaded certificates may have
      // caused this failure.
      this.#connections = undefined;
      if (stored) throw error;
      throw withDiagnosis(error, {
        name,
        taskLogins: params.logins,
        nodeLogins: [...logins, ...endpointsOf(registries, name).flatMap(({ login }) => login ?? [])],
        hasUnreadableLogin: isIncomplete,
        isLocalCluster: supervisorSocket !== undefined,
        isOffline,
      });
    }
  }

  /** Returns the node's own credentials, and then those of a local cluster's user. */
  async #nodeLogins({ name, stored, signal }: PullParams): Promise<UserLogins> {
    const { registries, authFile, supervisorSocket } = this.#options;
    const own = stored ? [] : await nodeRegistryCredentials(authFile, name);
    if (stored || supervisorSocket === undefined) return { logins: own, isIncomplete: false };
    const hosts = endpointsOf(registries, name).map(({ url, mirrorOf }) =>
      mirrorOf ? registryAt(url) : name.registry,
    );
    const user = await userLoginsFor(supervisorSocket, hosts, signal);
    return { ...user, logins: [...own, ...user.logins] };
  }

  async #resolve(
    { name, logins, stored, signal }: PullParams,
    nodeLogins: readonly Credential[],
  ): Promise<Source[]> {
    const { directory, registries, supervisorSocket, cluster } = this.#options;
    if (stored) {
      if (!cluster)
        throw new ApiError('ServiceUnavailable', "this agent has no connection to the cluster's registry");
      return [{ resolved: resolveStoredImage(cluster, name), print: namespaceFingerprint(stored) }];
    }
    this.#connections ??= new Connections(registries, supervisorSocket);
    const resolved = await resolveImage(name, {
      registries,
      connections: this.#connections,
      logins,
      nodeLogins,
      signal,
      mayBeCached: (await lookUpImageName(directory, formatReference(name))) !== undefined,
    });
    return sourcesOf(resolved, { name, logins });
  }

  async #pull(params: PullParams, nodeLogins: readonly Credential[]): Promise<PulledImage> {
    await mkdir(this.#options.directory, { recursive: true, mode: 0o711 });
    let problem: unknown;
    for (const source of await this.#resolve(params, nodeLogins))
      try {
        return await this.#pullFrom(source, params);
      } catch (error) {
        if (!isUnavailable(error)) throw error;
        problem ??= error;
      }
    throw problem;
  }

  async #pullFrom(
    { resolved, print }: Source,
    { name, signal, report, isVolume, stored }: PullParams,
  ): Promise<PulledImage> {
    const { directory } = this.#options;
    const normal = formatReference(name);
    const { namedDigest } = resolved;
    const digest =
      (await this.#usable(pinToDigest(name, namedDigest), print)) ??
      (await this.#ensureLocal(resolved, { signal, report, print, isVolume, stored }));
    // Make the image public only after the download. Access is recorded by manifest digest, and a registry could
    // serve a private image's manifest without having its layers.
    if (print === undefined) await makePublic(directory, digest);
    for (const each of new Set([normal, pinToDigest(name, namedDigest), pinToDigest(name, digest)]))
      await writeName(directory, each, { digest, origin: 'pulled' });
    return { digest, namedDigest };
  }

  /**
   * Looks for a copy of the image `name` on this node, so that the download can be skipped. Returns its
   * digest, or undefined if there is no copy that the task may use.
   *
   * Each private image on the node has a list of the registry credentials that may use it. `print`, the
   * fingerprint of the task's credential, must be on that list.
   */
  async #usable(name: string, print: string | undefined): Promise<string | undefined> {
    const { directory } = this.#options;
    const { digest } = (await lookUpImageName(directory, name)) ?? {};
    if (digest === undefined || !(await imageAt(directory, digest))) return undefined;
    return isAllowed(await readAccess(directory, digest), print) ? digest : undefined;
  }

  /**
   * Downloads the image for this node's platform, and returns its digest. The download is skipped if the node
   * already has the image and this pull's registry credential gives access to that copy.
   */
  async #ensureLocal(resolved: ResolvedImage, how: FetchParams): Promise<string> {
    const { directory } = this.#options;
    const { print, signal } = how;
    const manifest = await manifestOf(resolved, signal);
    const { digest } = manifest;
    const isUsable =
      isAllowed(await readAccess(directory, digest), print) && (await imageAt(directory, digest));
    if (!isUsable) await this.#fetchOnce(resolved, manifest, how);
    return digest;
  }

  /** Downloads the image, or joins a download of it that is in progress with the same credentials. */
  async #fetchOnce(image: ResolvedImage, manifest: FoundManifest, how: FetchParams): Promise<void> {
    const key = `${manifest.digest} ${how.print}`;
    const underWay = this.#fetches.get(key);
    if (underWay) {
      underWay.reports.add(how.report);
      return underWay.done;
    }
    const reports = new Set([how.report]);
    const report: ProgressReporter = (progress) => {
      for (const each of reports) each(progress);
    };
    const done = this.#fetch(image, manifest, { ...how, report }).finally(() => this.#fetches.delete(key));
    this.#fetches.set(key, { done, reports });
    return done;
  }

  async #fetch(
    image: ResolvedImage,
    manifest: FoundManifest,
    { signal, print, report, isVolume, stored }: FetchParams,
  ): Promise<void> {
    const { directory, freeDiskSpace, peers } = this.#options;
    const layerUnpacker = isVolume ? undefined : this.#options.layerUnpacker;
    const layerCache = stored ? undefined : this.#options.layerCache;
    const fetch = (fromPeers?: PeerFetch): Promise<void> =>
      fetchImage(image, manifest, {
        directory,
        signal,
        report,
        fingerprint: print,
        layerUnpacker,
        freeDiskSpace,
        fromPeers,
        layerCache,
      });
    // Download from peer nodes only if the image is public, because nodes do not serve private images to each
    // other. Nodes that share a cache have nothing else to offer.
    const asksPeers = peers && print === undefined && !(layerCache && isCacheable(image.from));
    await (asksPeers ? peers.during(manifest, signal, fetch) : fetch());
  }
}

/**
 * Groups the repositories by the task's credential that they need, in the order in which to try them. A layer that
 * needs such a credential must not end up in an image that a mirror without credentials has made public.
 */
function sourcesOf(resolved: ResolvedImage, { name, logins }: Pick<PullParams, 'name' | 'logins'>): Source[] {
  // An image pulled with the node's own credentials is available to every task on the node.
  const printOf = ({ login }: Repository): string | undefined =>
    login && logins.includes(login) ? fingerprint(login, name) : undefined;
  const all = [resolved.from, ...resolved.others];
  const prints = new Set([printOf(resolved.from), ...all.flatMap((place) => printOf(place) ?? [])]);
  return [...prints].map((print) => {
    const from = all.find((place) => printOf(place) === print)!;
    const others = all.filter((place) => place !== from && [print, undefined].includes(printOf(place)));
    return { resolved: { ...resolved, from, others }, print };
  });
}

interface FetchParams extends Pick<PullParams, 'signal' | 'report' | 'isVolume' | 'stored'> {
  /**
   * The fingerprint of the task's registry credential. It restricts the downloaded image to tasks that have
   * the same credential. Undefined for a pull that is anonymous or uses the node's own credentials; any task
   * may use such an image.
   */
  print: string | undefined;
}
