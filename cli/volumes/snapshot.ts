/** `gantry volume snapshot` and `gantry volume clone`. */
import { populatedCondition } from '../../api/kinds/storage/data-source.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { withProgress } from '../../lib/terminal/progress.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { checkName } from '../../operations/objects/target.ts';
import {
  type CloneRequest,
  type CopyScope,
  createClone,
  createSnapshot,
  untilCloned,
  untilSnapshotReady,
} from '../../operations/volumes/snapshots.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';

export const snapshot: CommandFunction<{ as?: string; snapshotClass?: string }> = async (
  context,
  [word = ''],
  options,
) => {
  const source = parseSource(word);
  if (source.kind !== 'PersistentVolumeClaim')
    throw new UsageError(`${word} is a snapshot already; specify a claim`);
  const scope = await scopeOf(context);
  const request = { claim: source.name, name: options.as, snapshotClass: options.snapshotClass };
  const { name } = (await createSnapshot(request, scope)).metadata;
  await withProgress(
    context,
    () => `copying claim ${source.name} to snapshot ${name}`,
    () => untilSnapshotReady(name, scope),
  );
  context.io.out(`volumesnapshot/${name} is ready\n`);
  return exitCodes.ok;
};

export const clone: CommandFunction<{ as?: string; storageClass?: string }> = async (
  context,
  [word = ''],
  { as: name, storageClass },
) => {
  const source = parseSource(word);
  if (!name) throw new UsageError('specify the name of the new claim with --as NAME');
  const scope = await scopeOf(context);
  await createClone({ source, name, storageClass }, scope);
  let progress = '';
  const onProgress = (text: string): void => {
    progress = text;
  };
  const { status } = await withProgress(
    context,
    () => progress || 'waiting for the provisioner',
    () => untilCloned(name, scope, onProgress),
  );
  const outcome = conditionOf(status.conditions, populatedCondition)?.message;
  context.io.out(
    `persistentvolumeclaim/${name} created; ${outcome ?? `it is ${status.phase}, and its provisioner copies the data`}\n`,
  );
  return exitCodes.ok;
};

async function scopeOf(context: CommandContext): Promise<CopyScope> {
  const { client, namespace } = await context.session();
  return { client, namespace, clock: context.clock, signal: context.signal };
}

function parseSource(word: string): CloneRequest['source'] {
  const [, type = 'pvc', name = ''] = /^(?:([^/]*)\/)?(.*)$/s.exec(word) ?? [];
  checkName(name);
  if (/^(pvc|persistentvolumeclaims?)$/.test(type)) return { kind: 'PersistentVolumeClaim', name };
  if (/^(vs|(volume)?snapshots?)$/.test(type)) return { kind: 'VolumeSnapshot', name };
  throw new UsageError(`cannot copy ${JSON.stringify(word)}; specify CLAIM or snapshot/NAME`);
}
