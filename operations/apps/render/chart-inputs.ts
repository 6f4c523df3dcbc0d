/**
 * Finds a chart in a checkout, and hashes what its rendering depends on. Two renderings of one chart can differ, in random
 * passwords or in the revision, so only the inputs show whether a commit changes it.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, normalize, relative, resolve } from 'node:path';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { isJsonObject, type JsonObject, sortedJson } from '../../../lib/json.ts';
import { isWithin } from '../../../lib/platform.ts';
import { fromYaml } from '../../apply/yaml-text.ts';
import type { RenderRequest } from './rendering.ts';

export type ChartSource = Pick<RenderRequest, 'directory' | 'paths' | 'values'>;

export interface ChartInputs {
  hash: string;
  /** Whether a template calls `lookup`, so that the cluster's objects are inputs too. */
  readsCluster: boolean;
  readsRevision: boolean;
}

const readByHelm =
  /^(Chart\.(yaml|lock)|requirements\.(yaml|lock)|values\.(yaml.*|schema\.json)|\.helmignore|(templates|charts|crds)\/.*)$/;

/** Returns the chart's folder, relative to the checkout, if the first path is a chart. */
export function chartFolder({ directory, paths: [first = ''] }: ChartSource): string | undefined {
  const folder =
    basename(first) === 'Chart.yaml' ? dirname(first) : normalize(first).replace(/(?<=.)\/$/, '');
  return existsSync(join(directory, folder, 'Chart.yaml')) ? folder : undefined;
}

/** Returns the content of Chart.yaml, or nothing if it is invalid, which Helm reports better. */
export function chartMetadata(folder: string): JsonObject {
  const metadata = tryOrUndefined(() => fromYaml(readFileSync(join(folder, 'Chart.yaml'), 'utf8')));
  return isJsonObject(metadata) ? metadata : {};
}

export function dependenciesOf(folder: string): JsonObject[] {
  const { dependencies } = chartMetadata(folder);
  return Array.isArray(dependencies) ? dependencies.filter(isJsonObject) : [];
}

/** Returns undefined if the paths are no chart. Call it before files are decrypted or downloaded. */
export function chartInputs(source: ChartSource): ChartInputs | undefined {
  const chart = chartFolder(source);
  if (chart === undefined) return undefined;
  const { directory, paths, values } = source;
  const hash = createHash('sha256').update(sortedJson(values));
  const add = (name: string, content: Buffer): void =>
    void hash.update(`\0${name}\0${content.length}\0`).update(content);
  const valuesFiles = paths
    .slice(1)
    .flatMap((path) =>
      ['', '.age', '.preview.age'].map((suffix) => contentOf(join(directory, path + suffix))),
    );
  for (const content of valuesFiles) add('', content);
  let readsCluster = false;
  let readsRevision = false;
  // A Set visits the entries that are added during the loop.
  const folders = new Set([resolve(directory, chart)]);
  for (const folder of folders) {
    const files = filesBelow(folder, realpathSync(directory)).map((path) => relative(folder, path));
    const own = files.filter((file) => readByHelm.test(file));
    const texts = [...valuesFiles, ...own.map((file) => contentOf(join(folder, file)))];
    const mentions = (word: string): boolean => texts.some((text) => text.includes(word));
    readsCluster ||= mentions('lookup ');
    readsRevision ||= mentions('.Release.Revision');
    // A template can read any file of its chart. Only a chart at the root of a repository has many unrelated ones.
    const mayBeRead = (file: string): boolean => !/^(\.git|README)/i.test(file) || mentions(`"${file}"`);
    const read = mentions('.Files') ? files.filter(mayBeRead) : own;
    for (const file of read) add(file, contentOf(join(folder, file)));
    for (const { repository } of dependenciesOf(folder))
      if (String(repository).startsWith('file://')) folders.add(resolve(folder, String(repository).slice(7)));
  }
  return { hash: hash.digest('hex').slice(0, 40), readsCluster, readsRevision };
}

/** A missing file is reported by the renderer. */
const contentOf = (path: string): Buffer => tryOrUndefined(() => readFileSync(path)) ?? Buffer.alloc(0);

/** Follows symbolic links within the checkout, as Helm does. */
function filesBelow(path: string, checkout: string, seen = new Set<string>()): string[] {
  const real = tryOrUndefined(() => realpathSync(path));
  if (real === undefined || !isWithin(checkout, real) || seen.has(real)) return [];
  if (!statSync(real).isDirectory()) return [path];
  seen.add(real);
  return readdirSync(real)
    .sort()
    .flatMap((name) => filesBelow(join(path, name), checkout, seen));
}
