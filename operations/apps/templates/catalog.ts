/** Finds templates: the built-in ones in Gantry's own files, and those of administrators in ConfigMaps. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { catalogNamespace } from '../../../api/kinds/applications/application-names.ts';
import type { CatalogEntry, CatalogListing } from '../../../api/kinds/applications/template-definition.ts';
import { ConfigMap } from '../../../api/kinds/resources.ts';
import { unknownName } from '../../../api/kinds/workflows/values.ts';
import { ApiError, hasReason, undefinedIf } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { catalogDirectory } from '../../../lib/catalog-directory.ts';
import type { Values } from './parameters.ts';
import { definitionFile, parseTemplate, type Template, type TemplateFiles } from './template.ts';

type Folders = Map<string, TemplateFiles>;

/** Keeps the names apart, so that neither an administrator nor a later Gantry release replaces the other's template. */
const customPrefix = 'custom/';

/** The ConfigMap with the values that administrators have chosen for new applications, by `TEMPLATE.PARAMETER`. */
const defaultsKey = { namespace: catalogNamespace, name: 'defaults' };

/** Reads the folders in a directory that have a `template.yaml`. */
export function readTemplateFolders(directory: string): Folders {
  const names = readdirSync(directory).filter((name) => existsSync(join(directory, name, definitionFile)));
  return new Map(names.sort().map((name) => [name, readFolder(join(directory, name))]));
}

function readFolder(folder: string): TemplateFiles {
  const files: Record<string, string> = {};
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.name.startsWith('.')) continue;
    const text = entry.isFile() ? readFileSync(join(folder, entry.name), 'utf8') : undefined;
    if (text === undefined || text.includes('\uFFFD'))
      throw new ApiError(
        'BadRequest',
        `${basename(folder)}/${entry.name}: a template may hold only text files in UTF-8, and no folders or links`,
      );
    files[entry.name] = text;
  }
  return files;
}

async function customFolders(client: Client): Promise<Folders> {
  const { items } = await client.list(ConfigMap, { namespace: catalogNamespace });
  return new Map(
    items.flatMap(({ metadata, data }) =>
      data?.[definitionFile] === undefined ? [] : [[`${customPrefix}${metadata.name}`, data]],
    ),
  );
}

async function readableFolders(client: Client): Promise<Folders> {
  const custom = await customFolders(client).catch(undefinedIf('Forbidden'));
  return new Map([...readTemplateFolders(catalogDirectory), ...(custom ?? [])]);
}

export async function readClusterDefaults(client: Client): Promise<Values> {
  return (await client.get(ConfigMap, defaultsKey).catch(undefinedIf('NotFound', 'Forbidden')))?.data ?? {};
}

const keyPrefixOf = (template: string): string => `${template.replace('/', '.')}.`;

/** Returns the administrators' values for one template, by parameter. */
export function defaultsOf(template: string, clusterDefaults: Values): Map<string, string> {
  const prefix = keyPrefixOf(template);
  const own = Object.entries(clusterDefaults).filter(([key]) => key.startsWith(prefix));
  return new Map(own.map(([key, value]) => [key.slice(prefix.length), value.trim()]));
}

/** Describes a template with the administrators' values in place of its own defaults. */
export function catalogEntryOf(
  { name, description, parameters }: Template,
  clusterDefaults: Values,
): CatalogEntry {
  const defaults = defaultsOf(name, clusterDefaults);
  return {
    name,
    description,
    parameters: parameters.map((each) => ({ ...each, default: defaults.get(each.name) ?? each.default })),
  };
}

export async function listTemplates(client: Client): Promise<CatalogListing> {
  const listing: CatalogListing = { templates: [], problems: [] };
  const [defaults, folders] = await Promise.all([readClusterDefaults(client), readableFolders(client)]);
  const reportDefault = (problem: string): number =>
    listing.problems.push(`configmap/defaults in ${catalogNamespace}: ${problem}`);
  const prefixes = [...folders.keys()].map(keyPrefixOf);
  for (const key of Object.keys(defaults))
    if (!prefixes.some((prefix) => key.startsWith(prefix)))
      reportDefault(`"${key}" names no template; a key has the form TEMPLATE.PARAMETER`);
  for (const [name, files] of folders)
    try {
      const entry = catalogEntryOf(parseTemplate(name, files), defaults);
      for (const key of defaultsOf(name, defaults).keys())
        if (!entry.parameters.some((each) => each.name === key))
          reportDefault(`${name} has no parameter "${key}"`);
      listing.templates.push(entry);
    } catch (error) {
      if (!hasReason(error, 'BadRequest')) throw error;
      listing.problems.push(error.message);
    }
  return listing;
}

/** Throws ApiError NotFound, or Forbidden for a custom template if the user may not read those. */
export async function findTemplate(client: Client, name: string): Promise<Template> {
  const folders = await (name.startsWith(customPrefix) ? customFolders(client) : readableFolders(client));
  const files = folders.get(name);
  if (files) return parseTemplate(name, files);
  throw new ApiError(
    'NotFound',
    `${unknownName('template', name, [...folders.keys()])}; see 'gantry app catalog'`,
  );
}
