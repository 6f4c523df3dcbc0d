/** `gantry volume move` and `gantry volume convert`: replace the local volume of a claim with a copy. */
import { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../api/kinds/resources.ts';
import { nodeOfVolume } from '../../api/kinds/storage/volume-names.ts';
import {
  sizeLimitAnnotation,
  sizeLimitParameter,
  volumeNodeAnnotation,
} from '../../api/kinds/storage/volume-size.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { humanDuration } from '../../lib/duration.ts';
import { withProgress } from '../../lib/terminal/progress.ts';
import { moveVolume } from '../../operations/volumes/move.ts';
import type { CommandContext, CommandFunction } from '../command.ts';

const claimName = (argument = ''): string => argument.replace(/^(pvc|persistentvolumeclaims?)\//, '');

export const move: CommandFunction<{ to?: string }> = async (context, [argument], { to }) => {
  const [name, node] = [claimName(argument), to?.replace(/^nodes?\//, '')];
  const { client, namespace } = await context.session();
  const { annotations } = (await client.get(PersistentVolumeClaim, { namespace, name })).metadata;
  if (node !== undefined && annotations?.[volumeNodeAnnotation] === node)
    context.io.out(`persistentvolumeclaim/${name} is already on node ${node}\n`);
  else await runMove(context, name, node);
  return 0;
};

export const convert: CommandFunction = async (context, [argument]) => {
  const claim = claimName(argument);
  const volume = await volumeOf(context, claim);
  if (isLimited(volume)) {
    context.io.out(`persistentvolumeclaim/${claim} already has a hard size limit\n`);
    return 0;
  }
  const { client } = await context.session();
  const { storageClassName } = volume.spec;
  const storageClass = (await client.list(StorageClass)).items.find(
    ({ metadata }) => metadata.name === storageClassName,
  );
  if (storageClass?.parameters?.[sizeLimitParameter] === 'soft')
    throw new ApiError(
      'Conflict',
      `StorageClass ${storageClassName} has the parameter ${sizeLimitParameter}: soft, so its volumes are directories`,
    );
  const node = nodeOfVolume(volume);
  await runMove(context, claim, node);
  if (isLimited(await volumeOf(context, claim))) return 0;
  throw new ApiError(
    'Conflict',
    `the new volume is a directory too, because node ${node} cannot limit the size of volumes`,
  );
};

function isLimited({ metadata }: PersistentVolume): boolean {
  return metadata.annotations?.[sizeLimitAnnotation] === 'hard';
}

async function volumeOf(context: CommandContext, name: string): Promise<PersistentVolume> {
  const { client, namespace } = await context.session();
  const { volumeName } = (await client.get(PersistentVolumeClaim, { namespace, name })).spec;
  if (volumeName === undefined) throw new ApiError('Conflict', `claim ${name} has no volume yet`);
  return client.get(PersistentVolume, { name: volumeName });
}

async function runMove(context: CommandContext, claim: string, node: string | undefined): Promise<void> {
  const { io, clock, signal } = context;
  const { client, namespace } = await context.session();
  const startMs = clock.monotonicMs();
  let progress = 'starting';
  const { status } = await withProgress(
    context,
    () => `${claim}: ${progress}`,
    () =>
      moveVolume(
        { client, clock, signal, onProgress: (current) => (progress = current.status.message ?? progress) },
        { namespace, claim, node },
      ),
  );
  const took = humanDuration(clock.monotonicMs() - startMs);
  for (const name of status.claims ?? [claim])
    io.out(`persistentvolumeclaim/${name} ${status.message}; took ${took}\n`);
}
