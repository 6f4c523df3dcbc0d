/**
 * Gives a deployer the programs that only the agent's own PATH has, such as a Helm in ~/bin or in a conda environment.
 * A container without an image sees only the system's directories and the engines.
 *
 * Invariant: the container gets the programs, their shared libraries and git's helpers, and nothing that is beside them.
 */
import { existsSync } from 'node:fs';
import { readdir, realpath } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join, normalize } from 'node:path';
import { deployerCommand } from '../../api/kinds/applications/application-names.ts';
import { withEngines } from '../../lib/engines.ts';
import { findProgram } from '../../lib/find-program.ts';
import { tryCommand } from '../command.ts';
import { sharedLibrariesOf } from '../shared-libraries.ts';
import { isPlainProcess, type StartHook, setVariables, variablesOf } from './hook.ts';

const tools = ['git', 'helm', 'kustomize', 'sops'];
/** The files keep their paths below this directory, because a program finds its libraries relative to itself. */
const place = '/run/gantry-tools';

export const deployerToolsHook: StartHook = async (start) => {
  const { container, node, spec } = start;
  if (container.image !== undefined || container.command?.[0] !== deployerCommand) return undefined;
  const { engines, searchPath = '' } = node.programs ?? {};
  const ownPath = searchPath.split(':').filter(isAbsolute).join(':');
  const found = tools
    .filter((name) => findProgram(name, withEngines(engines)) === undefined)
    .flatMap((name) => findProgram(name, ownPath) ?? []);
  if (found.length === 0) return undefined;
  const { paths, directories, variables } = isPlainProcess(start)
    ? { paths: new Map<string, string>(), directories: found.map(dirname), variables: {} }
    : await toolFiles(found);
  const mounts = [...paths].map(([path, source]) => ({ source, destination: place + path, readOnly: true }));
  spec.mounts = [...(spec.mounts ?? []), ...mounts];
  const own = variablesOf(start);
  setVariables(start, { ...variables, ...own, PATH: [own['PATH'], ...new Set(directories)].join(':') });
  return undefined;
};

interface ToolFiles {
  /** The source of each mount, by its path below `place`. */
  paths: Map<string, string>;
  /** The container's directories that have the programs. */
  directories: string[];
  variables: Record<string, string>;
}

export async function toolFiles(programs: readonly string[]): Promise<ToolFiles> {
  const { paths, directories, variables }: ToolFiles = { paths: new Map(), directories: [], variables: {} };
  const add = async (program: string, path: string): Promise<void> => {
    paths.set(path, await realpath(program));
    for (const library of await sharedLibrariesOf(program))
      if (!/^(\/usr)?\/lib(64)?\//.test(normalize(library.path)))
        paths.set(normalize(library.path), await realpath(library.path));
  };
  for (const program of programs) {
    const source = await realpath(program);
    await add(source, join(dirname(source), basename(program)));
    directories.push(place + dirname(source));
    if (basename(program) !== 'git') continue;
    const helpers = (await tryCommand(source, ['--exec-path'])).stdout.trim();
    if (basename(helpers) !== 'git-core' || !existsSync(helpers)) continue;
    for (const name of await readdir(helpers))
      if (/^git-(remote-https?|submodule|sh-setup|sh-i18n)$/.test(name))
        await add(join(helpers, name), join(helpers, name));
    variables['GIT_EXEC_PATH'] = place + helpers;
  }
  return { paths, directories, variables };
}
