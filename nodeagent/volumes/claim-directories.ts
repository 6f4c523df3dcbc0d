/**
 * The directories of claims' volumes on this node: `<root>/persistent/<volume>`, made when the first task mounts one.
 *
 * Invariant: none is made twice. One that is not there any more, on a disk that is not mounted or a machine that was replaced,
 * is missing: its tasks wait, and do not begin on nothing. What was made is written on the volume, not on this node.
 */
import { chmod, mkdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { PersistentVolume } from '../../api/kinds/resources.ts';
import { dataMissingAnnotation, hasData, hasDataAnnotation } from '../../api/kinds/storage/volume-names.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { answerInTime } from './answer-in-time.ts';
import { forgetVolume, persistentDirectoryIn, recordVolume } from './stored-volumes.ts';
import { removeFiles } from './task-directory.ts';

export interface ClaimDirectoriesOptions {
  rootDirectory: string;
  node: string;
  client: Pick<Client, 'list' | 'patch'>;
  clock: Clock;
}

export class ClaimDirectories {
  /** Their parent. */
  readonly directory: string;
  readonly #options: ClaimDirectoriesOptions;

  constructor(options: ClaimDirectoriesOptions) {
    this.directory = persistentDirectoryIn(options.rootDirectory);
    this.#options = options;
  }

  /**
   * The directory of a volume, made if it never was: then everybody may write to it. Undefined for a path elsewhere. Throws an
   * Error when it has been there, or when that cannot be found out.
   */
  async open(path: string): Promise<string | undefined> {
    if (!this.#isOwn(path)) return undefined;
    if (await isThere(path)) return path;
    const { node, client, clock } = this.#options;
    const found = client.list(PersistentVolume, { fieldSelector: `spec.nodeName=${node}` });
    const { items } = await answerInTime(clock, found);
    const volume = items.find(({ spec }) => spec.local?.path === path);
    if (volume && hasData(volume)) throw new Error(lossOf(volume, node));
    const made = await mkdir(path, { recursive: true, mode: 0o711 });
    // Afterwards its permissions are its tasks'.
    if (made !== undefined) await chmod(path, 0o777);
    // If that fails, whoever looks after the volumes of the node does it later.
    if (volume) await answerInTime(clock, this.note(volume)).catch(() => {});
    return path;
  }

  /** Annotates a volume when its directory has been made, when it goes missing, and when it is back. */
  async note(volume: PersistentVolume): Promise<void> {
    const { metadata, spec } = volume;
    const { path = '' } = spec.local ?? {};
    if (!this.#isOwn(path)) return;
    const { rootDirectory, client } = this.#options;
    const exists = await isThere(path);
    const isMissing = hasData(volume) && !exists;
    const annotations = {
      ...(exists && !hasData(volume) ? { [hasDataAnnotation]: 'true' } : {}),
      ...(isMissing === (metadata.annotations?.[dataMissingAnnotation] !== undefined)
        ? {}
        : { [dataMissingAnnotation]: isMissing ? 'true' : null }),
    };
    const change = { type: 'merge', body: { metadata: { annotations } } } as const;
    // On a full disk the annotations matter more than the record, which a later call writes.
    if (exists) await recordVolume(rootDirectory, volume).catch(() => {});
    if (Object.keys(annotations).length > 0)
      await client.patch(PersistentVolume, { name: metadata.name }, change);
  }

  /** Deletes the data of a volume for good. */
  async remove(name: string): Promise<void> {
    await removeFiles(join(this.directory, name));
    await forgetVolume(this.#options.rootDirectory, name);
  }

  #isOwn(path: string): boolean {
    return dirname(path) === this.directory;
  }
}

function lossOf({ metadata, spec }: PersistentVolume, node: string): string {
  const of = spec.claimRef ? ` of claim ${JSON.stringify(spec.claimRef.name)}` : '';
  return `volume ${metadata.name}${of} is not on node ${node} any more: bring its files back, or let it start empty with 'gantry annotate pv ${metadata.name} ${hasDataAnnotation}-'`;
}

function isThere(path: string): Promise<boolean> {
  return stat(path).then(
    () => true,
    () => false,
  );
}
