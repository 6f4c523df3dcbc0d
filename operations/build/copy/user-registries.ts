/**
 * Reads where this machine pulls an image from, and which certificates it uses. The settings are those of buildah,
 * Podman and Docker: registries.conf and the directories certs.d. All of them are optional.
 */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ImageName } from '../../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Endpoint } from '../../../api/registry/exchange.ts';
import { messageOf, undefinedIfCode } from '../../../lib/errors.ts';
import {
  endpointsOf,
  type HostSettings,
  noRegistries,
  type Registries,
  registryAt,
} from '../../../nodeagent/images/registry/registries.ts';
import { homeOf } from '../../../nodeagent/images/registry/user-logins.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

interface Location {
  location?: string;
  insecure?: boolean;
}

/** A `[[registry]]` table of registries.conf. */
interface RegistryRule extends Location {
  prefix: string;
  blocked?: boolean;
  'mirror-by-digest-only'?: boolean;
  mirror?: (Location & { 'pull-from-mirror'?: string })[];
  file: string;
}

/** Returns the places to try in order, with their TLS settings. Throws ApiError BadRequest or Forbidden. */
export async function userEndpoints(
  name: ImageName,
  env: Environment,
): Promise<{ endpoints: Endpoint[]; registries: Registries }> {
  const fullName = `${name.registry}/${name.repository}`;
  const rule = ruleFor(await readRules(env), fullName);
  if (rule?.blocked) throw new ApiError('Forbidden', `${rule.file} blocks the registry ${rule.prefix}`);
  const usage = name.digest === undefined ? 'tag-only' : 'digest-only';
  const mirrors = (rule?.mirror ?? []).filter((mirror) => {
    const only = rule?.['mirror-by-digest-only'] ? 'digest-only' : (mirror['pull-from-mirror'] ?? 'all');
    return only === 'all' || only === usage;
  });
  const matched = rule && !rule.prefix.startsWith('*') ? rule.prefix : name.registry;
  const endpoints: Endpoint[] = [];
  const hosts = new Map<string, HostSettings>();
  for (const { location, insecure } of [...mirrors, rule ?? ({} as Location)]) {
    const [registry = '', ...path] = `${location || matched}${fullName.slice(matched.length)}`.split('/');
    const [endpoint] = endpointsOf(noRegistries, { registry, repository: path.join('/') });
    endpoints.push({ ...endpoint!, ...(registry === name.registry ? {} : { mirrorOf: name.registry }) });
    hosts.set(registryAt(registry), {
      ...(await certificatesOf(registry, env)),
      ...(insecure ? { verify: false } : {}),
    });
  }
  return { endpoints, registries: { ...noRegistries, hosts } };
}

/** Reports whether registries.conf or certs.d has an entry for the image. Throws ApiError BadRequest. */
export async function hasUserSettings(
  { registry, repository }: ImageName,
  env: Environment,
): Promise<boolean> {
  const rule = ruleFor(await readRules(env), `${registry}/${repository}`);
  return rule !== undefined || Object.keys(await certificatesOf(registry, env)).length > 0;
}

/** The longest prefix wins, and among equal ones that of the last file. */
function ruleFor(rules: readonly RegistryRule[], fullName: string): RegistryRule | undefined {
  const [host = ''] = fullName.split('/');
  const matches = ({ prefix }: RegistryRule): boolean =>
    prefix.startsWith('*.') ? host.endsWith(prefix.slice(1)) : `${fullName}/`.startsWith(`${prefix}/`);
  return rules
    .filter(matches)
    .sort((one, other) => one.prefix.length - other.prefix.length)
    .at(-1);
}

async function readRules(env: Environment): Promise<RegistryRule[]> {
  const [own, system] = [join(homeOf(env), '.config', 'containers'), '/etc/containers'];
  const ownRules = await rulesIn(join(own, 'registries.conf'));
  const named = env['CONTAINERS_REGISTRIES_CONF'];
  const rules = named ? await rulesIn(named) : (ownRules ?? (await rulesIn(join(system, 'registries.conf'))));
  if (named && !rules)
    throw new ApiError('BadRequest', `CONTAINERS_REGISTRIES_CONF names ${named}, which does not exist`);
  const all = rules ?? [];
  for (const directory of ownRules && !named ? [own] : [system, own])
    for (const file of await filesIn(join(directory, 'registries.conf.d')))
      if (file.endsWith('.conf')) all.push(...((await rulesIn(file)) ?? []));
  return all;
}

/** Returns undefined if the file does not exist. */
async function rulesIn(file: string): Promise<RegistryRule[] | undefined> {
  try {
    const text = await readFile(file, 'utf8').catch(undefinedIfCode('ENOENT', 'ENOTDIR'));
    if (text === undefined) return undefined;
    const { parse } = await import('smol-toml');
    const { registry = [], registries = {} } = parse(text) as {
      registry?: Partial<RegistryRule>[];
      /** The lists of the format's first version. */
      registries?: Record<string, { registries?: string[] }>;
    };
    const listed = (list: string): string[] => registries[list]?.registries ?? [];
    const rules: Partial<RegistryRule>[] = [
      ...registry,
      ...listed('insecure').map((prefix) => ({ prefix, insecure: true })),
      ...listed('block').map((prefix) => ({ prefix, blocked: true })),
    ];
    return rules.map((rule) => {
      const prefix = rule.prefix || rule.location;
      if (typeof prefix !== 'string') throw new Error('each [[registry]] needs a prefix or a location');
      return { ...rule, prefix: prefix.replace(/\/$/, ''), file };
    });
  } catch (error) {
    throw new ApiError('BadRequest', `${file}: ${messageOf(error)}`);
  }
}

/** Uses the first directory that has files for the host. */
async function certificatesOf(host: string, env: Environment): Promise<HostSettings> {
  const home = homeOf(env);
  const parents = [
    join(home, '.config', 'containers'),
    '/etc/containers',
    '/etc/docker',
    join(home, '.docker'),
  ];
  for (const parent of parents) {
    const files = await filesIn(join(parent, 'certs.d', host));
    if (files.length === 0) continue;
    const authorities = files.filter((file) => file.endsWith('.crt'));
    const certFile = files.find((file) => file.endsWith('.cert'));
    return {
      ...(authorities.length > 0 ? { caFile: authorities } : {}),
      ...(certFile ? { certFile, keyFile: certFile.replace(/cert$/, 'key') } : {}),
    };
  }
  return {};
}

async function filesIn(directory: string): Promise<string[]> {
  const names = await readdir(directory).catch(() => []);
  return names.sort().map((name) => join(directory, name));
}
