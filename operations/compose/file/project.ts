/** Loads Compose files into a project: its name, and the services of the active profiles in dependency order. */
import { basename, dirname, resolve } from 'node:path';
import { UsageError } from '../../../lib/usage-error.ts';
import { combineFiles, type Scope, withEnvFiles } from './combine.ts';
import { Definitions } from './definitions.ts';
import { extensionKey } from './extension.ts';
import { readLocalFile, type SourceFile } from './local-file.ts';
import { containerNamesOf } from './network-mode.ts';
import { parseFile, withVariables } from './parse.ts';
import { type ComposeService, readService, serviceFields } from './service.ts';
import { suggestion, type Value, type Warn } from './value.ts';
import { withVolumesFrom } from './volumes-from.ts';

export interface ProjectRequest {
  /** Later files override earlier ones. Relative paths start from the directory of the first. */
  files: readonly SourceFile[];
  env: Readonly<Record<string, string | undefined>>;
  envFiles?: readonly string[] | undefined;
  profiles?: readonly string[] | undefined;
  name?: string | undefined;
  /** Receives each warning once, including those of later steps that use the project. */
  onWarning: (text: string) => void;
}

export interface Project {
  name: string;
  directory: string;
  /** Each service comes after its dependencies. */
  services: ComposeService[];
  /** The names of all services, including those of inactive profiles. */
  serviceNames: string[];
  definitions: Definitions;
  warn: Warn;
}

/** Throws ApiError BadRequest, with the file and line, for the first error. */
export function loadProject(request: ProjectRequest): Project {
  const scope = scopeOf(request);
  const { directory, onWarning } = scope;
  const warn: Warn = (at, message) => onWarning(at.located(message));
  const name = projectName(request, scope);
  const environment = new Map(scope.environment).set('COMPOSE_PROJECT_NAME', name);
  const root = combineFiles(request.files, { ...scope, environment });
  const fields = root.fields(
    ['version', 'name', 'include', 'services', 'networks', 'volumes', 'secrets', 'configs'],
    {
      keys: 'models',
      warn,
    },
  );
  const all = fields.services?.entries() ?? [];
  if (all.length === 0) throw root.error('the Compose file has no services');
  const misplaced = root.get(extensionKey);
  // A file may define the extension at the top level as a YAML anchor for its services.
  if (misplaced && !all.some(([, service]) => service.get(extensionKey)))
    warn(misplaced, 'has no effect at the top level; move it into a service');
  const profiles = request.profiles ?? environment.get('COMPOSE_PROFILES')?.match(/[^\s,]+/g) ?? [];
  const containers = containerNamesOf(all, name);
  const services = activeServices(all, profiles, onWarning).map(([key, at]) =>
    readService(key, at, { environment, containers, warn, onWarning }),
  );
  if (services.length === 0) throw root.error('every service has a profile; select one with --profile');
  const serviceNames = all.map(([key]) => key);
  const definitions = new Definitions(root, environment, warn);
  return {
    name,
    directory,
    services: inDependencyOrder(services, serviceNames),
    serviceNames,
    definitions,
    warn,
  };
}

function scopeOf({ files, env, envFiles = [], onWarning }: ProjectRequest): Scope {
  const warned = new Set<string>();
  const scope: Scope = {
    directory: dirname(resolve(files[0]?.file ?? '')),
    environment: new Map(
      Object.entries(env).filter((entry): entry is [string, string] => entry[1] !== undefined),
    ),
    onWarning: (text) => {
      if (!warned.has(text)) onWarning(text);
      warned.add(text);
    },
    trail: [],
    spent: { references: 0, bytes: 0 },
  };
  return withEnvFiles(
    scope,
    envFiles.map((path) => readLocalFile(path)),
  );
}

function projectName({ name, files }: ProjectRequest, { directory, environment }: Scope): string {
  const written = files
    .flatMap((file) => parseFile(file, directory).flatMap((root) => root.get('name') ?? []))
    .at(-1);
  const chosen =
    name ||
    environment.get('COMPOSE_PROJECT_NAME') ||
    (written && withVariables(written, environment, () => {}).text()) ||
    basename(directory);
  const plain = chosen
    .toLowerCase()
    .replace(/[^a-z0-9_-]/g, '')
    .slice(0, 63)
    .replace(/^[_-]+|[_-]+$/g, '');
  if (plain === '')
    throw new UsageError(
      `cannot name the project after ${JSON.stringify(chosen)}; add a line such as "name: shop" to the Compose file`,
    );
  return plain;
}

function activeServices(
  all: readonly [string, Value][],
  profiles: readonly string[],
  onWarning: Scope['onWarning'],
): [string, Value][] {
  const known = new Set(['*']);
  const active = all.filter(([name, at]) => {
    if (!/^[\w.-]+$/.test(name)) throw at.error('a service name has only letters, digits, ".", "_" and "-"');
    const own = serviceFields(at, () => {}).profiles?.texts() ?? [];
    for (const profile of own) known.add(profile);
    return own.length === 0 || profiles.some((profile) => profile === '*' || own.includes(profile));
  });
  for (const profile of profiles)
    if (!known.has(profile))
      onWarning(`no service has the profile "${profile}"${suggestion(profile, known)}`);
  return active;
}

/** Sorts each service after its dependencies. Drops the optional dependencies that are in no active profile. */
function inDependencyOrder(
  services: readonly ComposeService[],
  allNames: readonly string[],
): ComposeService[] {
  const active = new Map(services.map((service) => [service.name, service]));
  const ordered = new Map<string, ComposeService>();
  const visit = (service: ComposeService, trail: readonly string[]): void => {
    if (ordered.has(service.name)) return;
    for (const { at, service: name, isRequired } of service.dependencies) {
      const dependency = active.get(name);
      if (trail.includes(name)) throw at.error(`dependency cycle: ${[...trail, name].join(' -> ')}`);
      if (!allNames.includes(name))
        throw at.error(`service "${name}" not found${suggestion(name, allNames)}`);
      if (dependency) visit(dependency, [...trail, name]);
      else if (isRequired)
        throw at.error(`service "${name}" is in no active profile; select one with --profile`);
    }
    const dependencies = service.dependencies.filter((dependency) => active.has(dependency.service));
    ordered.set(service.name, { ...service, dependencies, mounts: withVolumesFrom(service, ordered) });
  };
  for (const service of services) visit(service, [service.name]);
  return [...ordered.values()];
}
