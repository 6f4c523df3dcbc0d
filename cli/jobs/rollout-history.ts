/**
 * `gantry rollout history` lists the revisions of a Kubernetes workload, and `gantry rollout undo` rolls back
 * to one of them. A Deployment's revisions are its ReplicaSets. Other workloads use ControllerRevisions. For
 * a Gantry Job or a FleetDeployment, the two commands run `gantry history` and `gantry undo` instead.
 */

import { FleetDeployment } from '../../api/kinds/resources.ts';
import { changeCauseAnnotation } from '../../api/kinds/workloads/revision-labels.ts';
import { age } from '../../lib/terminal/age.ts';
import { printable } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { toYaml } from '../../operations/apply/yaml-text.ts';
import { findRevision, revisionsOf, rollBack } from '../../operations/jobs/rollback.ts';
import { isJob } from '../../operations/jobs/rollout.ts';
import type { Located } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import type { CommandFunction } from '../command.ts';
import { history, undo } from '../history/history.ts';
import { eachReported } from '../output/failure.ts';
import { rolloutTargets } from './rollout.ts';

export const rolloutHistory: CommandFunction<{ revision?: string }> = async (context, args, options) => {
  const session = await context.session();
  const objects = await rolloutTargets(args, session);
  if (objects.some(usesObjectHistory)) {
    if (options.revision !== undefined)
      throw new UsageError(
        '--revision is not supported for Gantry jobs and FleetDeployments; omit it to list the changes in each revision',
      );
    return history(context, args, options as never);
  }
  const { io, clock } = context;
  return eachReported(context, objects, async (located) => {
    const versions = await revisionsOf(session.client, located);
    if (options.revision !== undefined) {
      io.out(printable(toYaml(findRevision(versions, options.revision, located).template), io));
      return;
    }
    const rows = versions.map(({ number, object: { metadata }, template }) => [
      String(number),
      age(metadata.creationTimestamp, clock.now()),
      template.spec.containers.map(({ image = '<none>' }) => image).join(','),
      metadata.annotations?.[changeCauseAnnotation] ?? '<none>',
    ]);
    const name = objects.length > 1 ? `${nameOf(located)}\n` : '';
    io.out(printable(`${name}${formatTable([['REVISION', 'AGE', 'IMAGES', 'CHANGE-CAUSE'], ...rows])}`, io));
  });
};

export const rolloutUndo: CommandFunction<{ toRevision?: string; dryRun?: boolean }> = async (
  context,
  args,
  options,
) => {
  const session = await context.session();
  const objects = await rolloutTargets(args, session);
  if (objects.every(usesObjectHistory)) return undo(context, args, options);
  if (objects.some(usesObjectHistory))
    throw new UsageError(
      'cannot roll back Gantry jobs together with other kinds of workload; run one command for the jobs and another for the rest',
    );
  return eachReported(context, objects, async (located) => {
    const { revision, changed, notes } = await rollBack(session.client, located, options);
    const done = changed
      ? `rolled back to revision ${revision}`
      : `is already at revision ${revision}; nothing to roll back`;
    const lines = [`${nameOf(located)} ${done}${options.dryRun ? ' (dry run)' : ''}`, ...notes];
    context.io.out(printable(`${lines.join('\n  ')}\n`, context.io));
  });
};

const usesObjectHistory = (located: Located): boolean =>
  isJob(located) || located.resource.kind === FleetDeployment.kind;

const nameOf = ({ resource, key }: Located): string => shownName(resource, key.name);
