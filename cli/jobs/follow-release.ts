/** `gantry apply --atomic --wait`: follows all applied workloads, and rolls them back together if one fails. */
import { hasReason } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { printable } from '../../lib/terminal/output.ts';
import type { AppliedObject } from '../../operations/apply/decide-rollback.ts';
import { rollBack, withExactOriginals } from '../../operations/apply/rollback.ts';
import type { Fetched } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import { followTogether } from '../../operations/progress/follow-together.ts';
import type { CommandContext } from '../command.ts';
import { exitCodes, reportFailure } from '../output/failure.ts';

/** Returns the exit code. A rollback gets its own timeout, of the same length as that of the rollout. */
export async function followRelease(
  { io, clock, signal }: CommandContext,
  client: Client,
  { applied, deadlineMs }: { applied: readonly AppliedObject[]; deadlineMs: number },
): Promise<number> {
  const timeoutMs = Math.max(0, deadlineMs - clock.monotonicMs());
  const print = (line: string): void => io.out(printable(`${line}\n`, io));
  const follow = (objects: readonly Fetched[]): Promise<void> =>
    followTogether({ client, clock, signal }, objects, { timeoutMs, onUpdate: print });
  const release = await withExactOriginals(client, applied);
  try {
    await follow(release);
    return exitCodes.ok;
  } catch (error) {
    reportFailure(error, io);
    if (signal.aborted || !hasReason(error, 'Conflict', 'Timeout')) {
      io.err('Nothing was rolled back, because the result of the rollout is unknown.\n');
      return exitCodes.failed;
    }
  }
  try {
    const results = release.some(({ verb }) => verb !== 'unchanged') ? await rollBack(client, release) : [];
    for (const { resource, object, outcome } of results)
      print(`${shownName(resource, object.metadata.name)} ${outcome}`);
    const restored = results.filter(({ write }) => write);
    await follow(restored);
    io.err(
      restored.length > 0 ? 'The release failed and was rolled back.\n' : 'There was nothing to roll back.\n',
    );
  } catch (error) {
    reportFailure(error, io);
    io.err(
      "The rollback did not complete. Check the workloads with 'gantry why', and revert single objects with 'gantry undo'.\n",
    );
  }
  return exitCodes.failed;
}
