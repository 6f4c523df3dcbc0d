/**
 * Stores which resources of the node are devices, and what provides each. After a restart, plugins and CDI
 * specs can appear later than the agent. Without this file, the agent would take their resources for mere
 * counters in the meantime, and start containers without their devices.
 */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from '../../lib/logger.ts';
import { readStateSync, writeStateSync } from '../../lib/state-file.ts';

export type DeviceSources = Record<string, 'cdi' | 'plugin'>;

export class KnownResources {
  readonly #file: string;
  readonly #logger: Logger;
  #sources: DeviceSources = {};
  #saved: DeviceSources = {};

  constructor(rootDirectory: string, logger: Logger) {
    this.#file = join(rootDirectory, 'device-resources.json');
    this.#logger = logger;
    this.#sources = { ...readStateSync<DeviceSources>(this.#file) };
    this.#saved = this.#sources;
  }

  get sources(): Readonly<DeviceSources> {
    return this.#sources;
  }

  /** Adds resources. If the file cannot be written, the next call tries again. */
  add(sources: DeviceSources): void {
    this.#sources = { ...this.#sources, ...sources };
    if (isDeepStrictEqual(this.#sources, this.#saved)) return;
    try {
      writeStateSync(this.#file, this.#sources);
      this.#saved = this.#sources;
    } catch (error) {
      this.#logger.warn({ err: error }, "failed to save the names of the node's device resources");
    }
  }
}
