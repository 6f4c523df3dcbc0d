/**
 * Finds the stored objects that use a kind, a field or a value which another build lacks. That build would ignore
 * such a field, or fail on it. The check compares the OpenAPI schemas of the two builds, so it needs no list of
 * features, and reads only the kinds that differ.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import type { KindNames } from '../../api/kinds/names.ts';
import { builtinResources, CustomResourceDefinition, Job, type Resource } from '../../api/kinds/resources.ts';
import { undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type KubeObject, keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { listPages } from '../../client/list-pages.ts';
import { isJsonObject, sameJson } from '../../lib/json.ts';
import { startInGroup } from '../../lib/process-group.ts';

export interface Schema {
  properties?: Record<string, Schema>;
  items?: Schema;
  additionalProperties?: Schema;
  enum?: unknown[];
  default?: unknown;
  'x-kubernetes-preserve-unknown-fields'?: boolean;
  'x-kubernetes-group-version-kind'?: { group: string; version: string; kind: string }[];
}

/** The response to `GET /openapi/v2`. */
export interface ApiSchemas {
  definitions: Record<string, Schema>;
}

export interface MissingFeature {
  /** The object's kind and name, such as `Workflow default/release`. */
  object: string;
  /** The paths of the missing fields, such as `spec.steps[1].approval`. Empty if the build lacks the whole kind. */
  fields: string[];
}

/**
 * Returns a script that prints a build's schemas. The script uses `gantry/testing`, which is part of every
 * build and runs its API server without a port or a disk.
 */
const printSchemas = (module: URL): string => `
const { testCluster } = await import(${JSON.stringify(module)});
const { client } = await testCluster();
process.stdout.write(JSON.stringify(await client.raw('/openapi/v2')), () => process.exit(0));`;

/** Returns the schemas of the build in `directory`. Throws if the build does not provide them. */
export async function schemasOfBuild(directory: string): Promise<ApiSchemas> {
  const module = join(directory, 'dist/cluster/testing.js');
  if (!existsSync(module)) throw new Error(`${module} does not exist`);
  const args = ['--input-type=module', '--eval', printSchemas(pathToFileURL(module))];
  const { failed, stdout, stderr } = await startInGroup({ timeoutMs: 120_000 }, (group) =>
    execa(process.execPath, args, { ...group, reject: false }),
  ).child;
  if (failed) throw new Error(/^\w*Error\b.*/m.exec(stderr)?.[0] ?? 'its API server did not start');
  return JSON.parse(stdout) as ApiSchemas;
}

/** Returns the objects that the `target` build cannot serve. Objects without an owner come first. */
export async function missingFeatures(client: Client, target: ApiSchemas): Promise<MissingFeature[]> {
  // A slow server can seem unresponsive while it first builds this document. It then has the document ready.
  const read = () => client.raw('/openapi/v2');
  const current = ((await read().catch(undefinedIf('ServiceUnavailable'))) ?? (await read())) as ApiSchemas;
  const [unowned, owned]: [MissingFeature[], MissingFeature[]] = [[], []];
  for (const resource of [...builtinResources, ...(await newerResources(client))]) {
    const [own, other] = [schemaOf(current, resource), schemaOf(target, resource)];
    if (!own || (other && !lacksSomething(own, other))) continue;
    for await (const { items } of listPages(client, resource))
      for (const object of items) {
        const fields = other ? [...missingFields(object, { own, other }, '')] : [];
        if (other && fields.length === 0) continue;
        const list = object.metadata.ownerReferences?.length ? owned : unowned;
        list.push({ object: `${resource.kind} ${keyOf(object)}`, fields });
      }
  }
  return [...unowned, ...owned];
}

type DiscoveredKind = Pick<KindNames, 'kind' | 'namespaced'> & { name: string; verbs: string[] };

/** Returns Gantry's kinds that the cluster has and this command lacks, because the command is of an older build. */
async function newerResources(client: Client): Promise<Resource<KubeObject>[]> {
  const { resources } = (await client.raw(`/apis/${Job.apiVersion}`)) as { resources: DiscoveredKind[] };
  const known = new Set(builtinResources.filter(({ group }) => group === Job.group).map(({ kind }) => kind));
  const newer: Resource<KubeObject>[] = [];
  for (const { name: plural, kind, namespaced, verbs } of resources) {
    const isUnknown = !known.has(kind) && verbs.includes('list') && verbs.includes('create');
    if (isUnknown && !(await isCustomResource(client, `${plural}.${Job.group}`)))
      newer.push({ ...Job, plural, kind, namespaced });
  }
  return newer;
}

async function isCustomResource(client: Client, name: string): Promise<boolean> {
  return (await client.get(CustomResourceDefinition, { name }).catch(undefinedIfNotFound)) !== undefined;
}

/** Returns a kind's schema without its status, because the other build's controllers rewrite the status. */
function schemaOf({ definitions }: ApiSchemas, resource: Resource<KubeObject>): Schema | undefined {
  const schema = Object.values(definitions).find((each) =>
    each['x-kubernetes-group-version-kind']?.some(
      ({ group, version, kind }) =>
        group === resource.group && version === resource.version && kind === resource.kind,
    ),
  );
  const { status: _status, ...properties } = schema?.properties ?? {};
  return schema && { ...schema, properties };
}

const isOpen = (schema: Schema): boolean =>
  schema['x-kubernetes-preserve-unknown-fields'] === true ||
  !(schema.properties ?? schema.items ?? schema.additionalProperties ?? schema.enum);

function lacksSomething(own: Schema | undefined, other: Schema | undefined): boolean {
  if (!own || !other) return own !== undefined;
  if (isOpen(other)) return false;
  return (
    (other.enum !== undefined && (own.enum?.some((value) => !other.enum?.includes(value)) ?? true)) ||
    lacksSomething(own.items, other.items) ||
    lacksSomething(own.additionalProperties, other.additionalProperties) ||
    Object.entries(own.properties ?? {}).some(([name, field]) =>
      lacksSomething(field, other.properties?.[name]),
    )
  );
}

function* missingFields(
  value: unknown,
  { own, other }: { own: Schema | undefined; other: Schema | undefined },
  path: string,
): Generator<string> {
  if (!own || (other && isOpen(other))) return;
  if (!other) {
    if (!isDefault(value, own)) yield path;
  } else if (other.enum && !other.enum.includes(value)) yield `${path}: ${JSON.stringify(value)}`;
  else if (Array.isArray(value))
    for (const [at, item] of value.entries())
      yield* missingFields(item, { own: own.items, other: other.items }, `${path}[${at}]`);
  else if (isJsonObject(value))
    for (const [name, field] of Object.entries(value))
      yield* missingFields(
        field,
        { own: fieldOf(own, name), other: fieldOf(other, name) },
        path ? `${path}.${name}` : name,
      );
}

function fieldOf({ properties = {}, additionalProperties }: Schema, name: string): Schema | undefined {
  return Object.hasOwn(properties, name) ? properties[name] : additionalProperties;
}

/**
 * Returns whether a field has its default value. The API server fills defaults into every object, so such a
 * field does not show that the user needs the feature.
 */
function isDefault(value: unknown, schema: Schema | undefined): boolean {
  if (schema?.default === undefined) return false;
  if (!isJsonObject(value) || !isJsonObject(schema.default)) return sameJson(value, schema.default);
  const given = schema.default;
  return Object.entries(value).every(
    ([name, field]) => sameJson(field, given[name]) || isDefault(field, fieldOf(schema, name)),
  );
}
