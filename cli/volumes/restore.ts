/** `gantry volume restore` restores one claim, or all Lost claims, from backups. */
import { PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import { confirmedCondition, notMountedReason } from '../../api/kinds/storage/volume-names.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { isQuantity, wholeUnits } from '../../api/meta/quantity.ts';
import type { ObjectKey } from '../../client/client.ts';
import { messageOf } from '../../lib/errors.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { backupAt, backupNamed } from '../../operations/volumes/choose-backup.ts';
import { restoreAsNew, restoreUnderOwnName } from '../../operations/volumes/restore-backup.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { parsePastTime } from '../history/parse-time.ts';
import { claimNameOf } from './backup.ts';

interface RestoreOptions {
  at?: string;
  backup?: string;
  as?: string;
  size?: string;
  node?: string;
  storageClass?: string;
  lost?: boolean;
  allNamespaces?: boolean;
}

export const restoreVolume: CommandFunction<RestoreOptions> = async (context, [name], options) => {
  const { as, lost, allNamespaces, storageClass, at, backup, size } = options;
  if ((name === undefined) === !lost) throw new UsageError('specify either a claim or --lost');
  for (const [flag, value] of Object.entries({ as, backup, size, 'storage-class': storageClass }))
    if (lost && value !== undefined) throw new UsageError(`--${flag} cannot be used with --lost`);
  if (backup !== undefined && at !== undefined) throw new UsageError('specify either --backup or --at');
  if (size !== undefined && !(isQuantity(size) && wholeUnits(size) > 0))
    throw new UsageError(`--size: expected a size such as 10Gi, got ${JSON.stringify(size)}`);
  if (allNamespaces && !lost) throw new UsageError('--all-namespaces requires --lost');
  const atMs = at === undefined ? undefined : parsePastTime(at, '--at', context.clock.now());
  const { client, namespace } = await context.session();
  if (name !== undefined) {
    await restoreOne(context, { namespace, name: claimNameOf(name) }, { ...options, atMs });
    return 0;
  }
  const { items } = await client.list(PersistentVolumeClaim, allNamespaces ? {} : { namespace });
  const claims = items.filter(({ status }) => status.phase === 'Lost');
  const unconfirmed = items.flatMap((claim) => {
    const { reason, message } = conditionOf(claim.status.conditions, confirmedCondition) ?? {};
    // Skip a claim whose data can be confirmed only by mounting it. It never becomes Lost, so waiting would not help.
    return message === undefined || reason === notMountedReason ? [] : [`${keyOf(claim)}: ${message}`];
  });
  for (const text of unconfirmed)
    context.io.err(
      `${text}; if its machine is gone, run 'gantry remove NODE', and then this command again\n`,
    );
  if (claims.length + unconfirmed.length === 0)
    context.io.out(
      "No claim is Lost. The claims of an unreachable node become Lost after 'gantry remove NODE'.\n",
    );
  const failures = await Promise.all(
    claims.map((claim) =>
      restoreOne(context, claim.metadata, { ...options, atMs }).then(
        () => false,
        (error: unknown) => {
          context.io.err(`${keyOf(claim)}: ${messageOf(error)}\n`);
          return true;
        },
      ),
    ),
  );
  return failures.includes(true) || unconfirmed.length > 0 ? 1 : 0;
};

async function restoreOne(
  { io, clock, signal, session }: CommandContext,
  claim: ObjectKey,
  { as, backup: name, node, size, storageClass, lost, atMs }: RestoreOptions & { atMs: number | undefined },
): Promise<void> {
  const { client } = await session();
  const claimName = as ?? claim.name;
  const onProgress = (text: string): void => io.err(`${claim.namespace}/${claimName}: ${text}\n`);
  const request = { claimName, node, size, storageClass, onlyIfLost: lost, clock, signal, onProgress };
  const backup = await (name === undefined
    ? backupAt(client, claim, atMs, request)
    : backupNamed(client, { claim, name }, request));
  onProgress(`restoring backup ${backup.metadata.name}, from ${backup.status.startTime}`);
  await (as === undefined ? restoreUnderOwnName : restoreAsNew)(client, backup, request);
  io.out(`persistentvolumeclaim/${claimName} restored in namespace ${claim.namespace}\n`);
}
