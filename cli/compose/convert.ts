/** `gantry convert`: prints the manifests for a Compose project. It needs no cluster. */
import { UsageError } from '../../lib/usage-error.ts';
import { buildCommand, buildGroups } from '../../operations/compose/build-groups.ts';
import { defaultComposeFiles } from '../../operations/compose/detect.ts';
import { manifestText } from '../../operations/compose/manifests.ts';
import { convertProject } from '../../operations/compose/objects/convert.ts';
import type { CommandFunction } from '../command.ts';
import { type FileOptions, readSources } from '../manifests/manifest-files.ts';
import { printServerWarning } from '../output/server-warning.ts';

export const convert: CommandFunction<FileOptions> = async (context, args, options) => {
  const named = [...(options.filename ?? []), ...args];
  const filename = named.length > 0 ? named : defaultComposeFiles('.');
  if (filename.length === 0)
    throw new UsageError('this directory has no compose.yaml; name the file to convert');
  const { project, manifests } = await readSources(context, { ...options, filename });
  if (!project || manifests.length > 0)
    throw new UsageError(`${manifests[0]?.place('').file} is a manifest already, not a Compose file`);
  const conversion = await convertProject(project, { keptClaims: new Set() });
  const commands = buildGroups(project).flatMap((group) =>
    buildCommand(group, project).split(/[\n\r\u0085\u2028\u2029]/),
  );
  if (commands.length > 0)
    context.io.out(`# Build the images first:\n${commands.map((line) => `#   ${line}\n`).join('')}`);
  context.io.out(manifestText(conversion));
  if (conversion.objects.some(({ object }) => object.kind === 'Secret'))
    printServerWarning(context.io, 'the output contains Secrets; keep them out of version control');
  return 0;
};
