/**
 * The profile that `--profile` means: of a scheduler's process, and of who asks what such a scheduler would do. It is the
 * name of a set of plugins, or a YAML file that changes one:
 *
 *   extends: pack                                # default
 *   weights: {ImageLocality: 3, JobSpreading: 0}
 *   requestedToCapacityRatio: {shape: [{utilization: 0, score: 100}, {utilization: 100, score: 0}], resources: {cpu: 1}}
 *   plugins: licences.ts                         # filters and scores of one's own, beside this file
 */
import { readFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { ApiError } from '../api/meta/api-error.ts';
import { messageOf } from '../lib/errors.ts';
import { type RatioOptions, requestedToCapacityRatio } from './core/plugins/requested-to-capacity-ratio.ts';
import { type PluginEntry, Profile, pluginSets } from './core/profile.ts';
import { loadUserPlugins, type UserPlugins } from './user-plugins/load-plugins.ts';

export interface ProfileFlags {
  /** One of `pluginSets`, or a file; default `pack`. */
  profile?: string;
}

/** What a profile's file may say. */
export interface ProfileSettings {
  extends?: string;
  /** By plugin; 0: its score does not count. */
  weights?: Record<string, number>;
  requestedToCapacityRatio?: RatioOptions;
  plugins?: string;
}

export interface ProfileChoice {
  profile: Profile;
  settings: ProfileSettings;
  userPlugins?: UserPlugins;
}

/** Throws ApiError BadRequest for a profile nobody knows, Invalid for a file that is no good. */
export async function chooseProfile({ profile = 'pack' }: ProfileFlags): Promise<ProfileChoice> {
  if (pluginSets.has(profile)) return profileOf({ extends: profile });
  if (!/\.(ya?ml|json)$/.test(profile))
    throw new ApiError(
      'BadRequest',
      `there is no scheduler profile ${JSON.stringify(profile)}: name ${[...pluginSets.keys()].join(', ')}, or a YAML file`,
    );
  try {
    const { default: yaml } = await import('yaml');
    const settings = checked(yaml.parse(await readFile(profile, 'utf8')) ?? {});
    const { plugins } = settings;
    return await profileOf(plugins ? { ...settings, plugins: resolve(dirname(profile), plugins) } : settings);
  } catch (error) {
    throw new ApiError('Invalid', `${profile}: ${messageOf(error)}`, {}, error);
  }
}

/** `plugins` is a path as it stands. Throws ApiError Invalid naming the field. */
export async function profileOf(settings: ProfileSettings): Promise<ProfileChoice> {
  const { extends: base = 'pack', weights = {}, requestedToCapacityRatio: ratio, plugins } = settings;
  const known = pluginSets.get(base);
  if (!known) throw wrong('extends', `one of ${[...pluginSets.keys()].join(', ')}`);
  const userPlugins = plugins === undefined ? undefined : await loadUserPlugins(plugins);
  const entries: PluginEntry[] = [
    ...known,
    ...(ratio ? [{ plugin: requestedToCapacityRatio(ratio) }] : []),
    ...(userPlugins?.entries ?? []),
  ];
  const scorers = entries.filter(({ plugin }) => plugin.score).map(({ plugin }) => plugin.name);
  const stranger = Object.keys(weights).find((name) => !scorers.includes(name));
  if (stranger !== undefined)
    throw wrong(`weights.${stranger}`, `the weight of a plugin that scores: ${scorers.join(', ')}`);
  const profile = new Profile(entries.map((entry) => weighed(entry, weights[entry.plugin.name])));
  return { profile, settings, ...(userPlugins ? { userPlugins } : {}) };
}

function weighed(entry: PluginEntry, weight: number | undefined): PluginEntry {
  if (weight === undefined) return entry;
  if (weight > 0) return { ...entry, weight };
  const { score: _score, preScore: _preScore, ...rest } = entry.plugin;
  return { plugin: rest };
}

function checked(content: unknown): ProfileSettings {
  const fields = asRecord(content, 'the file');
  const { extends: base, weights = {}, requestedToCapacityRatio: ratio, plugins, ...others } = fields;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw wrong(unknown, 'left out: there is no such field');
  for (const [field, value] of Object.entries({ extends: base, plugins }))
    if (value !== undefined && typeof value !== 'string') throw wrong(field, 'text');
  for (const [plugin, weight] of Object.entries(asRecord(weights, 'weights')))
    if (!Number.isInteger(weight) || (weight as number) < 0)
      throw wrong(`weights.${plugin}`, 'a whole number from 0 on');
  if (ratio !== undefined && !Array.isArray(asRecord(ratio, 'requestedToCapacityRatio')['shape']))
    throw wrong('requestedToCapacityRatio.shape', 'a list of {utilization, score}');
  return fields;
}

function asRecord(value: unknown, where: string): Record<string, unknown> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value))
    return value as Record<string, unknown>;
  throw wrong(where, 'a map');
}

function wrong(where: string, wanted: string): ApiError {
  return new ApiError('Invalid', `${where} must be ${wanted}`);
}
