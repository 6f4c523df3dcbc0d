/**
 * `gantry create -f`: creates objects from manifests, and reports an error for objects that already exist.
 */

import type { Manifest } from '../../operations/apply/manifest.ts';
import {
  type DesiredObject,
  desiredObjects,
  withManifestPosition,
} from '../../operations/apply/manifest-objects.ts';
import type { Fetched } from '../../operations/objects/object-source.ts';
import { shownName, shownType } from '../../operations/objects/resource-names.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { dryRunSuffix, parseDryRun, writeParameters } from '../manifests/dry-run.ts';
import { manifestClient } from '../manifests/manifest-client.ts';
import { reportedInWaves } from '../manifests/reported-in-waves.ts';
import { writeManifests } from '../manifests/source-manifests.ts';
import type { PrintResult } from '../output/failure.ts';
import { parseOutputFormat, printObjects } from '../output/output-format.ts';
import type { GlobalOptions } from '../session.ts';
import type { ApplyOptions } from './apply.ts';

export const create: CommandFunction<ApplyOptions> = (context, _args, options) =>
  writeManifests(context, options, (manifests) => createObjects(context, manifests, options));

async function createObjects(
  context: CommandContext,
  manifests: readonly Manifest[],
  options: ApplyOptions & GlobalOptions,
): Promise<number> {
  const session = await context.session();
  const wanted = await desiredObjects(manifests, session, options);
  const client = manifestClient(session, wanted, context.io);
  const dryRun = parseDryRun(options.dryRun);
  const format = parseOutputFormat(options.output);
  const made: Fetched[] = [];
  const createOne = async (one: DesiredObject): Promise<PrintResult> => {
    const { resource, object: draft } = one;
    try {
      const object =
        dryRun === 'client'
          ? draft
          : await client.create(resource, draft, writeParameters(options, 'kubectl-create'));
      const name = object.metadata.name ? shownName(resource, object.metadata.name) : shownType(resource);
      return () => {
        made.push({ resource, object });
        if (format.type === 'table') context.io.out(`${name} created${dryRunSuffix(dryRun)}\n`);
      };
    } catch (error) {
      throw withManifestPosition(error, one);
    }
  };
  const placeOf = ({ resource, object }: DesiredObject) => ({ resource, key: object.metadata });
  const code = await reportedInWaves(context, wanted, { placeOf, act: createOne });
  if (format.type !== 'table' && made.length > 0)
    await printObjects(context.io, made, { format, single: made.length === 1 });
  return code;
}
