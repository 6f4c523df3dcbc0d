/**
 * The read-only volumes whose files the agent writes and updates: `configMap`, `secret`, `downwardAPI` and
 * `projected`. Each of the first three is a projected volume with a single source.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../../lib/errors.ts';
import { formatConfigRef } from '../config-source.ts';
import { currentVersion, writeProjected } from '../projected-files.ts';
import { openBelow } from '../safe-path.ts';
import { mountTmpfs } from '../task-directory.ts';
import { type FileVolume, holdsSecrets, volumeFiles } from '../volume-files.ts';
import { allowPropagation, bindOpened } from './mount-sources.ts';
import type { InlinePlugin, MountSource, OpenRequest, TaskVolume, VolumePlugin } from './volume-plugin.ts';

/** The tmpfs size for a Secret volume. A Secret is at most 1 MiB, and two versions exist during an update. */
const maxSecretBytes = 8 * 1024 ** 2;

interface Content extends Omit<FileVolume, 'name'> {
  /** Set if the files are all keys of one object. Names that object in the error for a missing file. */
  keysOf?: string | undefined;
}

export const configMap: VolumePlugin<'configMap'> = filePlugin(({ defaultMode, ...source }) => ({
  defaultMode,
  sources: [{ configMap: source }],
  keysOf: source.items ? undefined : formatConfigRef('configMap', source.name),
}));

export const secret: VolumePlugin<'secret'> = filePlugin(({ defaultMode, secretName: name, ...source }) => ({
  defaultMode,
  sources: [{ secret: { name, ...source } }],
  keysOf: source.items ? undefined : formatConfigRef('secret', name),
}));

export const downwardAPI: VolumePlugin<'downwardAPI'> = filePlugin(({ defaultMode, ...source }) => ({
  defaultMode,
  sources: [{ downwardAPI: source }],
}));

export const projected: VolumePlugin<'projected'> = filePlugin((source) => source);

function filePlugin<Source>(contentOf: (source: Source) => Content): { inline: InlinePlugin<Source> } {
  const refresh = (volume: TaskVolume<Source>): Promise<void> =>
    volume.setUp(() => write(volume, contentOf(volume.source)), { repeats: true });
  return {
    inline: {
      async open(volume, request) {
        await refresh(volume);
        await allowPropagation(volume, request);
        const { directory } = volume;
        if (!request.subPath)
          return { source: directory, origin: directory, volume: 'projected', readOnly: true };
        return {
          ...(await openFile(volume, contentOf(volume.source), request)),
          volume: 'directory',
          readOnly: true,
        };
      },
      refresh,
      needsHostUsers: () => false,
    },
  };
}

async function write(volume: TaskVolume, content: Content): Promise<void> {
  const { name, directory, record } = volume;
  const files = await volumeFiles({ name, ...content }, volume).catch((error: unknown) => {
    // If an earlier write has succeeded, keep its files until the source can be read again.
    if (currentVersion(directory) === undefined) throw error;
  });
  if (!files) return;
  mkdirSync(directory, { recursive: true, mode: 0o755 });
  // A volume that has files is mounted already, so a refresh need not read the mount table.
  if (holdsSecrets(content) && currentVersion(directory) === undefined)
    await mountTmpfs(directory, ['mode=0755', `size=${maxSecretBytes}`]);
  const group = record.task.spec.securityContext?.fsGroup;
  await writeProjected(directory, group === undefined ? files : files.map((file) => ({ ...file, group })));
}

/** Bind-mounts a subPath. If it is missing and a source is optional, the result is an empty directory, as in Kubernetes. */
async function openFile(
  { name, directory }: TaskVolume,
  { sources, keysOf }: Content,
  request: OpenRequest,
): Promise<MountSource> {
  const { subPath = '', place } = request;
  const version = currentVersion(directory) ?? '';
  try {
    return await bindOpened(await openBelow(join(directory, version), subPath), request);
  } catch (error) {
    if (!hasCode(error, 'ENOENT')) throw error;
    if (!sources.some((source) => (source.configMap ?? source.secret)?.optional)) {
      const lack = keysOf ? `${keysOf} has no key` : `volume ${JSON.stringify(name)} has no file`;
      throw new Error(`${lack} ${JSON.stringify(subPath)}`, { cause: error });
    }
    mkdirSync(place, { recursive: true, mode: 0o755 });
    return { source: place, origin: place };
  }
}
