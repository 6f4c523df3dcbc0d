/** Wires together image management for a node: pulls, garbage collection, preloading and the admin API. */

import { imageOfVolume } from '../../api/kinds/tasks/volume-references.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import type { Happening } from '../../client/event-recorder.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { containerSpec, type TaskRecord } from '../task/task-record.ts';
import { preloadImages } from './archives/preload.ts';
import { BlobUploads } from './blob-uploads.ts';
import { ImageCollector } from './image-collector.ts';
import { ImagePuller, type PullerOptions } from './image-puller.ts';
import { ImageRequests, type ImageUse } from './image-requests.ts';
import { LayerCache } from './layer-cache.ts';
import { referenceOnNode } from './registry/cluster-registry.ts';
import type { ImagePeers } from './registry/image-peers.ts';
import { readRegistries } from './registry/registries.ts';

export interface NodeImagesOptions {
  imageDirectory: string;
  preloadDirectory: string;
  registriesFile?: string;
  registryAuthFile?: string;
  supervisorSocket?: string;
  layerCacheDirectory?: string;
  /**
   * Image garbage collection starts when disk usage exceeds the high percentage, and stops at the low one.
   */
  imageGcHighPercent: number;
  imageGcLowPercent: number;
  imageGcMinAgeSeconds: number;
}

export interface NodeImagesDependencies extends Pick<PullerOptions, 'layerUnpacker' | 'isOffline'> {
  records: () => TaskRecord[];
  peers: ImagePeers;
  cluster: ClusterConfig;
  /** Called after images are added or removed. */
  onChange: () => void;
  /** Records an event about the node. */
  onEvent: (event: Happening) => void;
  clock: Clock;
  logger: Logger;
}

export class NodeImages {
  readonly puller: ImagePuller;
  readonly collector: ImageCollector;
  readonly requests: ImageRequests;
  readonly uploads: BlobUploads;
  readonly #options: NodeImagesOptions;
  readonly #logger: Logger;

  constructor(options: NodeImagesOptions, parts: NodeImagesDependencies, pulling: PullerOptions) {
    const { imageDirectory: directory } = options;
    const { records, onChange, onEvent, clock, logger } = parts;
    const uses = (): ImageUse[] => records().flatMap(usesOf);
    this.#options = options;
    this.#logger = logger;
    this.collector = new ImageCollector({
      directory,
      clock,
      logger,
      onEvent,
      references: () => uses().map(({ reference }) => reference),
      layerCache: pulling.layerCache,
      highPercent: options.imageGcHighPercent,
      lowPercent: options.imageGcLowPercent,
      minAgeMs: options.imageGcMinAgeSeconds * 1000,
    });
    const { collector } = this;
    this.puller = new ImagePuller({ ...pulling, freeDiskSpace: (bytes) => collector.freeSpace(bytes) });
    this.uploads = new BlobUploads(directory, parts.peers);
    this.requests = new ImageRequests({ directory, puller: this.puller, collector, uses, onChange, clock });
  }

  /**
   * Reads the registries file and creates the image manager. Throws ApiError BadRequest if the file is
   * invalid.
   */
  static async open(options: NodeImagesOptions, parts: NodeImagesDependencies): Promise<NodeImages> {
    const { imageDirectory: directory, registriesFile, registryAuthFile: authFile } = options;
    const registries = await readRegistries(registriesFile);
    const { clock, peers, cluster, layerUnpacker, logger } = parts;
    for (const warning of registries.warnings) logger.warn({ file: registriesFile }, warning);
    const { supervisorSocket, layerCacheDirectory: cache } = options;
    return new NodeImages(options, parts, {
      directory,
      clock,
      peers,
      cluster,
      registries,
      layerUnpacker,
      supervisorSocket,
      isOffline: parts.isOffline,
      layerCache: cache ? new LayerCache({ directory: cache, clock, logger }) : undefined,
      ...(authFile ? { authFile } : {}),
    });
  }

  /** Preloads images, then starts garbage collection. Resolves when preloading has finished. */
  async start(): Promise<void> {
    const { imageDirectory, preloadDirectory } = this.#options;
    await preloadImages(imageDirectory, preloadDirectory, this.#logger);
    this.collector.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.collector.stop(), this.puller.stop()]);
  }
}

/**
 * Returns the images that a task needs. For each container, these are the image that it is running now and
 * the image that it would use after a restart.
 */
function usesOf(record: TaskRecord): ImageUse[] {
  if (record.cleaned) return [];
  const { name, namespace } = record.task.metadata;
  const ofContainers = record.containers.flatMap((container) => [
    containerSpec(record, container).image,
    container.life.state === 'running' ? container.life.imageID : undefined,
  ]);
  const ofVolumes = (record.task.spec.volumes ?? []).map((volume) => {
    const image = imageOfVolume(volume);
    return image && (record.volumeImages?.[volume.name] ?? image.reference);
  });
  return [...ofContainers, ...ofVolumes].flatMap((reference) =>
    reference === undefined
      ? []
      : [{ user: `${namespace}/${name}`, reference: referenceOnNode(record.task, reference) }],
  );
}
