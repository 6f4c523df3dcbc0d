/**
 * Decides what each bind mount becomes. The nodes of a local cluster mount the path itself (machine-paths.ts). Other
 * nodes are other machines, so they get a copy of the files (copied-files.ts), or a claim if there are none.
 */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { basename, dirname, join, posix, relative } from 'node:path';
import { hasCode, messageOf } from '../../../lib/errors.ts';
import { isWindows, isWithin, withSlashes } from '../../../lib/platform.ts';
import { shownPath } from '../file/local-file.ts';
import type { Mount } from '../file/mounts.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import { suggestion } from '../file/value.ts';
import { objectName } from './compose-object.ts';
import { type CopiedSource, copyOfDirectory, copyOfFile } from './copied-files.ts';
import { type HostPathSource, machinePathOf } from './machine-paths.ts';

export type BindSource =
  | CopiedSource
  | HostPathSource
  /** `root` is the mount of the directory that the claim replaces. `directories` must exist in the claim. */
  | { type: 'claim'; name: string; root: Mount; subPath?: string | undefined; directories: string[] }
  | { type: 'omitted' };

export type BindSources = ReadonlyMap<Mount, BindSource>;

export interface BindTarget {
  local: boolean;
  /** The claims that take the place of bind mounts because of what the cluster has. Unset until that is known. */
  keptClaims: ReadonlySet<string> | undefined;
}

const placeholder = /^\.(gitkeep|keep|gitignore|DS_Store)$/;
/** Each directory that a claim must have costs its tasks a mount. */
const maxDirectories = 100;

const timeZoneFiles = ['/etc/localtime', '/etc/timezone'];
const engineSocket = /(^|[\\/])((docker|podman)\.sock(\.raw)?|docker_engine)$/;
const fileExtension =
  /.\.(bash|cer|cfg|cnf|conf|config|crt|csv|db|env|hcl|html|ini|js|json|key|lock|log|lua|mjs|pem|php|properties|py|rb|sh|sock|sql|sqlite3?|template|toml|ts|txt|xml|ya?ml)$/i;

export function bindMountsOf({ services }: Project): Mount[] {
  return services.flatMap(({ mounts }) => mounts).filter(({ type }) => type === 'bind');
}

export function bindClaimName({ source, volumeName }: Mount, { directory }: Project): string {
  return objectName(volumeName ?? relative(directory, source));
}

export async function readBindSources(project: Project, target: BindTarget): Promise<BindSources> {
  const sources = new Map<Mount, BindSource>();
  for (const service of project.services)
    for (const mount of service.mounts.filter(({ type }) => type === 'bind'))
      try {
        sources.set(mount, await sourceOf(mount, service, { project, ...target }));
      } catch (error) {
        throw mount.at.error(messageOf(error));
      }
  return sources;
}

/**
 * Where a directory that becomes a claim lies inside another mounted directory, adds a mount of it there too. In
 * Docker, both mounts show the same files.
 */
export function withNestedClaims(project: Project, target: BindTarget): Project {
  const roots = bindMountsOf(project).filter((mount) => claimRootOf(mount, { project, ...target }) === mount);
  const nestedIn = (outer: Mount): Mount[] =>
    roots
      .filter(({ source }) => source !== outer.source && isWithin(outer.source, source))
      .map((root) => {
        const path = posix.join(outer.target, withSlashes(relative(outer.source, root.source)));
        return { ...root, at: outer.at, target: path, readOnly: outer.readOnly };
      });
  const services = project.services.map((service) => {
    const mounts = [...service.mounts];
    for (const outer of service.mounts.filter(
      (mount) => mount.type === 'bind' && isOfProject(mount, project),
    ))
      for (const added of nestedIn(outer)) {
        const isCovered = (other: Mount): boolean =>
          other.target.length > outer.target.length && `${added.target}/`.startsWith(`${other.target}/`);
        if (!service.mounts.some(isCovered)) mounts.push(added);
      }
    return mounts.length === service.mounts.length ? service : { ...service, mounts };
  });
  return { ...project, services };
}

/** Turns the named volumes that `driver_opts` binds to a directory into bind mounts, for a local cluster. */
export function withBoundVolumes(project: Project): Project {
  const { definitions, warn } = project;
  const convert = (mount: Mount): Mount => {
    const { at, type, source, subPath, readOnly, noCopy } = mount;
    const volume = type === 'volume' && source !== '' ? definitions.boundVolume(mount) : undefined;
    if (!volume) return mount;
    const { name, directory } = volume;
    if (subPath)
      throw at.error(`subpath is not supported for this volume; mount ${directory}/${subPath} directly`);
    if (!readOnly && !noCopy && isEmpty(directory))
      warn(
        at,
        `${shownPath(directory)} is empty or missing, and unlike in Docker does not get the image's files`,
      );
    return { ...mount, type: 'bind', source: directory, createsSource: 'always', volumeName: name };
  };
  const services = project.services.map((service) => ({ ...service, mounts: service.mounts.map(convert) }));
  return { ...project, services };
}

type Inputs = BindTarget & { project: Project };

async function sourceOf(mount: Mount, service: ComposeService, inputs: Inputs): Promise<BindSource> {
  const { project, local } = inputs;
  const { at, source } = mount;
  if (engineSocket.test(source))
    throw new Error(
      'the Docker socket cannot be mounted, because nodes do not run Docker; remove the mount, or put the service in a profile that you do not select',
    );
  if (timeZoneFiles.includes(source)) {
    if (!isWindows && statSync(source, { throwIfNoEntry: false })?.isFile())
      return copyOfFile({ ...mount, readOnly: true }, project);
    project.warn(at, 'is not mounted, because this machine has no such file');
    return { type: 'omitted' };
  }
  if (!local && !isOfProject(mount, project)) {
    project.warn(at, `mounts ${source} of the node that runs the task, which needs a privileged namespace`);
    return { type: 'hostPath', path: source };
  }
  const root = claimRootOf(mount, inputs);
  if (!existsSync(source)) requireCreatable(mount, inputs);
  if (root) return claimSource(mount, root, inputs);
  if (local) return machinePathOf(mount, bindMountsOf(project), project.warn);
  // Whether this stays a copy depends on the cluster, so its warnings wait for the conversion that knows.
  if (!inputs.keptClaims && holdsNoFiles(source))
    return copyOfDirectory(mount, service, { ...project, warn: () => {} });
  return statSync(source).isDirectory()
    ? copyOfDirectory(mount, service, project)
    : copyOfFile(mount, project);
}

/** Any other source means a path of the node. On Windows, that is true of every path that starts with a slash. */
export function isOfProject({ isAbsolute, source }: Mount, { directory }: Project): boolean {
  return !isAbsolute || (!isWindows && isWithin(directory, source));
}

/** Returns the mount whose directory is replaced by the claim that holds this mount's files, if there is one. */
function claimRootOf(mount: Mount, { project, local, keptClaims }: Inputs): Mount | undefined {
  const candidates = bindMountsOf(project)
    .filter((other) => isOfProject(other, project) && isWithin(other.source, mount.source))
    .sort((left, right) => left.source.length - right.source.length);
  const kept = candidates.findLast((other) => keptClaims?.has(bindClaimName(other, project)));
  if (kept) return candidates.find(({ source }) => source === kept.source);
  return local ? undefined : candidates.find(({ source }) => isEmpty(source));
}

/** Returns whether the path is missing, or has only placeholders such as .gitkeep, at any depth. */
export function holdsNoFiles(path: string): boolean {
  return emptyDirectoriesIn(path) !== undefined;
}

/** Like `holdsNoFiles`, but the directory must have no subdirectory. */
export function isEmpty(path: string): boolean {
  return emptyDirectoriesIn(path)?.length === 0;
}

/** Returns the subdirectories at any depth, or undefined if there is a file besides placeholders. */
function emptyDirectoriesIn(path: string): string[] | undefined {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (!stats) return [];
  if (!stats.isDirectory()) return undefined;
  const found = [path];
  for (const directory of found)
    try {
      for (const entry of readdirSync(directory, { withFileTypes: true })) {
        if (placeholder.test(entry.name)) continue;
        if (!entry.isDirectory() || found.length > maxDirectories) return undefined;
        found.push(join(directory, entry.name));
      }
    } catch (error) {
      // A container of a local cluster may have made a private directory for its data.
      if (hasCode(error, 'EACCES')) return undefined;
      throw error;
    }
  return found.slice(1);
}

function claimSource(mount: Mount, root: Mount, { project, local }: Inputs): BindSource {
  const name = bindClaimName(root, project);
  const subPath = withSlashes(relative(root.source, mount.source)) || undefined;
  const path = shownPath(root.source);
  if (mount === root)
    project.warn(
      mount.at,
      local
        ? `the data of ${path} is in the volume pvc/${name}, which stays in use; to use the directory instead, stop the project with 'gantry delete -f', copy the data with 'gantry cp pvc/${name}:/ DIRECTORY', and delete the claim`
        : `${path} is empty or missing, so the volume pvc/${name} takes its place${root.storage ? '' : '; it holds 1Gi, unless the mount has x-gantry.size'}`,
    );
  const all = emptyDirectoriesIn(mount.source) ?? [];
  const directories = all
    .filter((directory) => !all.some((other) => dirname(other) === directory))
    .map((directory) => withSlashes(relative(root.source, directory)))
    .sort();
  return { type: 'claim', name, root, subPath, directories };
}

/** Throws unless a directory can take the place of the missing source. Warns if its name is that of a file. */
function requireCreatable({ at, source, createsSource }: Mount, { project, local }: Inputs): void {
  const [name, parent] = [basename(source), dirname(source)];
  const missing = `${shownPath(source)} does not exist`;
  if (/^\/(dev|proc|sys)\//.test(source) && !source.startsWith('/dev/shm/')) throw new Error(missing);
  if (createsSource === 'never' || (createsSource === 'unset' && local))
    throw new Error(`${missing}; create it, or set bind.create_host_path to true`);
  if (createsSource === 'always' || !fileExtension.test(name)) return;
  const similar = suggestion(name, existsSync(parent) ? readdirSync(parent) : []);
  if (similar || !local)
    throw new Error(`${missing}${similar}; create the file, or the directory if that is what you mean`);
  project.warn(
    at,
    `${missing}, so it becomes a directory, as in Docker; if the service expects a file, replace the directory with it`,
  );
}
