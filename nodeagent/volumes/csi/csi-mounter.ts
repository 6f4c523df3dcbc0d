/**
 * Mounts and unmounts CSI volumes through their drivers (docs/design/0070):
 *
 *   list in volumesInUse → wait for the attachment → NodeStageVolume → NodePublishVolume, once for each task
 *   NodeUnpublishVolume → after the last task, NodeUnstageVolume → remove from volumesInUse
 *
 * The drivers' calls are idempotent, so a restarted agent repeats whatever may not have finished.
 *
 * Invariant: a volume is listed in the Node's `status.volumesInUse` for as long as it may be mounted, so the
 * controller does not detach it.
 */
import { CSIDriver, Node } from '../../../api/kinds/resources.ts';
import {
  type CsiVolumeId,
  csiSourceOf,
  needsAttachment,
  uniqueVolumeName,
} from '../../../api/kinds/storage/csi-volumes.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import { doublingInterval, poll } from '../../../lib/poll.ts';
import { isBrokenMount } from '../mount-probes.ts';
import type { Mounted, Mounter, VolumeUse } from '../mounter.ts';
import { capabilitiesOf, hasStatus, type Plugin } from './csi-api.ts';
import type { DriverRegistry } from './driver-registry.ts';
import type { KubeletPaths, Publication } from './kubelet-paths.ts';
import {
  agentAppliesFsGroup,
  type DriverTraits,
  isReadOnly,
  podsPath,
  publishedContext,
  publishProblem,
  sourceOf,
  stagedAt,
  stagingPathOf,
  stagingRoot,
  targetPathOf,
  volumeCapability,
} from './publish-request.ts';
import { readAttachment, readSecrets } from './volume-objects.ts';

export interface CsiMounterOptions {
  node: string;
  client: Client;
  drivers: Pick<DriverRegistry, 'plugin' | 'volumeTypes'>;
  paths: KubeletPaths;
  /** Returns one record for each volume of each task on this node. */
  uses: () => readonly VolumeUse[];
  onPublished: () => void;
  clock: Clock;
}

interface Driver extends DriverTraits {
  plugin: Plugin;
}

/** How to poll a VolumeAttachment. After the timeout, the task reports why it is waiting. */
const attachmentPolling = { intervalMs: doublingInterval(100, 2000), timeoutMs: 9000 };

export class CsiMounter implements Mounter {
  readonly #options: CsiMounterOptions;
  readonly #reporting = new InFlightLimit(1);
  /** The uses that are unmounted, but that `VolumeMounts` still lists. */
  readonly #ended = new WeakSet<VolumeUse>();

  constructor(options: CsiMounterOptions) {
    this.#options = options;
  }

  types(): string[] {
    return this.#options.drivers.volumeTypes();
  }

  isResponsibleFor({ volume }: VolumeUse): boolean {
    return csiSourceOf(volume) !== undefined;
  }

  /** The uses of CSI PersistentVolumes that may be mounted. */
  persistentUses(): VolumeUse[] {
    return this.#options
      .uses()
      .filter((use) => this.isResponsibleFor(use) && !use.isInline && !this.#ended.has(use));
  }

  async mount(use: VolumeUse, signal: AbortSignal): Promise<Mounted> {
    const { paths } = this.#options;
    const target = targetPathOf(use);
    await ofDriver(use, this.#discardBrokenMounts(use, signal));
    const publication =
      (await paths.publication(target)) ?? (await ofDriver(use, this.#publish(use, signal)));
    return { path: paths.onMachine(target), readOnly: isReadOnly(use), ...publication };
  }

  async unmount(use: VolumeUse): Promise<void> {
    await ofDriver(use, this.#unpublish(use));
    this.#ended.add(use);
    if (!use.isInline) await this.reportInUse();
  }

  /** Writes the volumes that may be mounted to the Node's status. */
  reportInUse(): Promise<void> {
    const { client, node } = this.#options;
    return this.#reporting.run(async () => {
      const names = new Set(this.persistentUses().map((use) => uniqueVolumeName(sourceOf(use))));
      const body = { status: { volumesInUse: names.size > 0 ? [...names].sort() : null } };
      await client
        .patch(Node, { name: node }, { type: 'merge', body }, { subresource: 'status' })
        .catch(undefinedIfNotFound);
    });
  }

  async #publish(use: VolumeUse, signal: AbortSignal): Promise<Publication> {
    const { client, drivers, paths } = this.#options;
    const source = sourceOf(use);
    const settings = await client.get(CSIDriver, { name: source.driver }).catch(undefinedIfNotFound);
    const problem = publishProblem(use, settings);
    if (problem) throw new Error(problem);
    const plugin = drivers.plugin(source.driver);
    const driver = { plugin, settings, capabilities: await capabilitiesOf(plugin) };
    // Report the volume as in use before reading its attachment, so that the controller cannot detach it afterwards.
    if (!use.isInline) await this.reportInUse();
    const isAttached = !use.isInline && needsAttachment(settings);
    const publishContext = isAttached ? await this.#awaitAttachment(source, signal) : {};
    signal.throwIfAborted();
    await this.#stageAndPublish(use, driver, publishContext);
    const target = targetPathOf(use);
    // Check that the mount exists, or the task would write to the node's disk. Inline volumes are exempt, because
    // their driver may just create files.
    if (!use.isInline && !(await paths.isMounted(target)))
      throw new Error(
        `the driver reported success, but the node sees no mount at ${target}; the driver's container must mount ${podsPath} with mountPropagation: Bidirectional`,
      );
    const publication = { appliesFsGroup: agentAppliesFsGroup(use, driver) };
    await paths.savePublication(target, publication);
    this.#options.onPublished();
    return publication;
  }

  async #stageAndPublish(
    use: VolumeUse,
    { plugin, settings, capabilities }: Driver,
    publishContext: Record<string, string>,
  ): Promise<void> {
    const { client, paths } = this.#options;
    const source = sourceOf(use);
    const common = {
      volumeId: source.volumeHandle,
      publishContext,
      stagingTargetPath: stagedAt(use, capabilities),
      volumeCapability: volumeCapability(use.volume, capabilities, use.task.fsGroup),
    };
    const others = await Promise.all(
      this.#otherUses(use).map((other) => paths.publication(targetPathOf(other))),
    );
    if (common.stagingTargetPath && !others.some(Boolean)) {
      const secrets = await readSecrets(client, source.nodeStageSecretRef);
      await paths.prepareStaging(common.stagingTargetPath);
      await plugin('NodeStageVolume', { ...common, secrets, volumeContext: source.volumeAttributes ?? {} });
    }
    const secrets = await readSecrets(client, source.nodePublishSecretRef);
    const targetPath = targetPathOf(use);
    await paths.prepareTarget(targetPath);
    const volumeContext = publishedContext(use, settings);
    await plugin('NodePublishVolume', {
      ...common,
      targetPath,
      readonly: isReadOnly(use),
      secrets,
      volumeContext,
    });
  }

  /** Returns the publish context of the volume's attachment to this node. */
  async #awaitAttachment(volume: CsiVolumeId, signal: AbortSignal): Promise<Record<string, string>> {
    const { client, node, clock } = this.#options;
    const read = async (isLast: boolean): Promise<Record<string, string> | undefined> => {
      const state = await readAttachment(client, volume, node);
      if ('publishContext' in state) return state.publishContext;
      if (isLast || state.hasFailed) throw new Error(state.problem);
      return undefined;
    };
    return (await poll(read, { ...attachmentPolling, clock, signal }))!;
  }

  /**
   * Asks the driver to remove the volume's broken mounts, such as those of a FUSE process that has died. Otherwise
   * the driver would assume that they work, and not mount again. The volume is unstaged too, unless a task still
   * has a working mount of it.
   */
  async #discardBrokenMounts(use: VolumeUse, signal: AbortSignal): Promise<void> {
    const { paths } = this.#options;
    const isBroken = (path: string): Promise<boolean> => isBrokenMount(paths.onMachine(path), signal);
    const stagingPath = stagingPathOf(sourceOf(use));
    if (!(await isBroken(targetPathOf(use))) && !(await isBroken(stagingPath))) return;
    let isInUse = false;
    for (const each of [use, ...this.#otherUses(use)]) {
      const target = targetPathOf(each);
      if (await isBroken(target)) await this.#unpublishTarget(each);
      else isInUse ||= await paths.isMounted(target);
    }
    if (!isInUse) await this.#unstage(use);
  }

  /** Calls the driver only to undo steps that may have begun, so a task that never mounted can end without a driver. */
  async #unpublish(use: VolumeUse): Promise<void> {
    await this.#unpublishTarget(use);
    if (this.#otherUses(use).length === 0) await this.#unstage(use);
  }

  async #unpublishTarget(use: VolumeUse): Promise<void> {
    const { drivers, paths } = this.#options;
    const { driver, volumeHandle: volumeId } = sourceOf(use);
    const targetPath = targetPathOf(use);
    if (!paths.isPrepared(targetPath)) return;
    await paths.forgetPublication(targetPath);
    await drivers.plugin(driver)('NodeUnpublishVolume', { volumeId, targetPath }).catch(ignoreNotFound);
    await paths.remove(targetPath, podsPath);
  }

  async #unstage(use: VolumeUse): Promise<void> {
    const { drivers, paths } = this.#options;
    const source = sourceOf(use);
    const { driver, volumeHandle: volumeId } = source;
    const stagingTargetPath = stagingPathOf(source);
    if (!paths.isPrepared(stagingTargetPath)) return;
    await drivers.plugin(driver)('NodeUnstageVolume', { volumeId, stagingTargetPath }).catch(ignoreNotFound);
    await paths.remove(stagingTargetPath, `${stagingRoot}/${driver}`);
  }

  /** Returns the volume's other uses. Compares handles, as several PersistentVolumes can name the same CSI volume. */
  #otherUses(use: VolumeUse): VolumeUse[] {
    const name = uniqueVolumeName(sourceOf(use));
    return this.persistentUses().filter(
      (other) => other !== use && uniqueVolumeName(sourceOf(other)) === name,
    );
  }
}

function ofDriver<T>(use: VolumeUse, work: Promise<T>): Promise<T> {
  return work.catch((error: unknown) => {
    throw new Error(`CSI driver ${sourceOf(use).driver}: ${messageOf(error)}`, { cause: error });
  });
}

/** Treats NOT_FOUND from the driver as unmounted. `paths.remove` then checks the mount table. */
function ignoreNotFound(error: unknown): void {
  if (!hasStatus(error, 'NOT_FOUND')) throw error;
}
