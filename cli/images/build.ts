/** `gantry build`: builds a Dockerfile, and stores the image in the cluster. The flags are those of `docker build`. */

import { printableLog } from '../../lib/terminal/output.ts';
import { decodeText } from '../../lib/text-encoding.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { buildImage } from '../../operations/build/build-image.ts';
import type { BuildRequest, BuildSecret } from '../../operations/build/build-request.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { buildTools } from './build-tools.ts';

interface BuildOptions extends Pick<BuildRequest, 'target' | 'pull' | 'network' | 'platform'> {
  tag?: string[];
  file?: string;
  buildArg?: string[];
  label?: string[];
  secret?: string[];
  cache: boolean;
  quiet?: boolean;
}

export const build: CommandFunction<BuildOptions> = async (context, [directory = '.'], options) => {
  const { io, env, signal } = context;
  const { tag: tags = [], target, pull, network, platform, quiet } = options;
  if (tags.length === 0) throw new UsageError('specify a name for the image, such as -t shop:1');
  const settings = {
    buildArgs: pairsOf('--build-arg', options.buildArg, (name) => env[name]),
    labels: pairsOf('--label', options.label, () => ''),
    secrets: (options.secret ?? []).map((text) => secretOf(text, env)),
    dockerfile: await dockerfileOf(context, options.file),
  };
  const { namespace } = await context.session();
  const built = await buildImage({
    ...(await buildTools(context)),
    ...settings,
    namespace,
    context: directory,
    tags,
    target,
    pull,
    network,
    platform,
    noCache: !options.cache,
    signal,
    onOutput: quiet ? () => {} : (line) => io.err(`${printableLog(line, io)}\n`),
  }).catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
  if (!built) return exitCodes.interrupted;
  if (quiet) io.out(`${built.image}\n`);
  else io.out(`${built.tags.join(', ')} stored in namespace ${namespace} (${built.digest.slice(0, 19)})\n`);
  return 0;
};

async function dockerfileOf(
  context: CommandContext,
  file: string | undefined,
): Promise<BuildRequest['dockerfile']> {
  if (file === undefined) return undefined;
  return file === '-' ? { text: decodeText(await context.stdin()) } : { path: file };
}

/** Parses `NAME=VALUE` words. `defaultOf` gives the value of a bare name, or undefined to omit the name. */
function pairsOf(
  flag: string,
  words: readonly string[] | undefined,
  defaultOf: (name: string) => string | undefined,
): Record<string, string> {
  const pairs = (words ?? []).flatMap((word) => {
    const [name = '', ...rest] = word.split('=');
    if (name === '') throw new UsageError(`${flag}: expected NAME=VALUE, not ${JSON.stringify(word)}`);
    const value = rest.length > 0 ? rest.join('=') : defaultOf(name);
    return value === undefined ? [] : [[name, value]];
  });
  return Object.fromEntries(pairs);
}

function secretOf(text: string, variables: CommandContext['env']): BuildSecret {
  const { id, type, env, source, src = source, ...unknown } = pairsOf('--secret', text.split(','), () => '');
  if (!id || Object.keys(unknown).length > 0 || ![undefined, 'file', 'env'].includes(type))
    throw new UsageError('--secret: expected id=ID,src=FILE or id=ID,env=VARIABLE');
  const isVariable =
    type === undefined ? env !== undefined || (src === undefined && id in variables) : type === 'env';
  return isVariable ? { id, env: env ?? src ?? id } : { id, file: src ?? id };
}
