/** Generates the index of kinds and a page for each of Gantry's own kinds, from discovery and OpenAPI. */
import type { AnyKind } from '../../api/kinds/define-kind.ts';
import { apiVersionOf, names } from '../../api/kinds/names.ts';
import { builtinKinds } from '../../api/kinds/registry.ts';
import { servedKinds } from '../../api/server/discovery/api-documents.ts';
import { type DiscoveredResource, resourcesOf } from '../../api/server/discovery/discovery.ts';
import { openApiV3Document } from '../../api/server/discovery/openapi.ts';
import { KindTable } from '../../api/server/objects/kind-table.ts';
import { SchemaReader } from '../../operations/objects/openapi-schema.ts';
import { FieldTables, pageOf } from './field-tables.ts';
import { code, codeList, escaped, page, paragraph, table } from './markdown.ts';

const source = 'the schemas in `api/kinds`';
const apiVersion = apiVersionOf(names.Task);

/** Returns the file name and text of each page. */
export function apiPages(): [file: string, text: string][] {
  const resources = resourcesOf(servedKinds(new KindTable(builtinKinds)));
  const own = builtinKinds.filter(({ group }) => group === names.Task.group);
  const tables = new FieldTables(new SchemaReader(openApiV3Document(own, `apis/${apiVersion}`) ?? {}));
  // Shared fields are documented on the first page that has them, so Task comes before the kinds that embed it.
  const tasksFirst = new Set([...own.filter(({ kind }) => kind === names.Task.kind), ...own]);
  return [
    ['README.md', indexPage(own, resources)],
    ...[...tasksFirst].map((kind): [string, string] => [pageOf(kind), kindPage(kind, resources, tables)]),
  ];
}

const scopeOf = ({ namespaced }: { namespaced: boolean }): string => (namespaced ? 'Namespaced' : 'Cluster');

const isOfKind = (resource: DiscoveredResource, { group, kind }: Pick<AnyKind, 'group' | 'kind'>): boolean =>
  resource.group === group && resource.kind === kind;

function indexPage(own: readonly AnyKind[], resources: readonly DiscoveredResource[]): string {
  const withoutPage = resources.filter((resource) => !own.some((kind) => isOfKind(resource, kind)));
  const isGantry = ({ group, kind }: DiscoveredResource): boolean =>
    group === names.Task.group || kind === 'TaskMetrics';
  return page('API reference', source, [
    paragraph(`This page lists the built-in kinds. \`gantry api-resources\` lists the kinds of a running
      cluster, including custom resources, and \`gantry explain TYPE\` describes the fields of a kind.`),
    '## Gantry kinds',
    paragraph(`These kinds have \`apiVersion: ${apiVersion}\`. Their \`metadata\` is the standard Kubernetes
      object metadata. A required field of an optional object is required only if the object is set.`),
    table(
      ['Kind', 'Short names', 'Scope', 'Description'],
      own.map((kind) => [
        `[${kind.kind}](${pageOf(kind)})`,
        codeList(kind.shortNames),
        scopeOf(kind),
        escaped(kind.description),
      ]),
    ),
    'Gantry also serves these kinds, which it does not store:',
    resourceTable(withoutPage.filter(isGantry)),
    '## Kubernetes kinds',
    paragraph(`The [Kubernetes API reference](https://kubernetes.io/docs/reference/kubernetes-api/) describes
      these kinds. Gantry stores some of them only for compatibility, and does not act on them.`),
    resourceTable(withoutPage.filter((resource) => !isGantry(resource))),
  ]);
}

/** Formats one row per kind and group, with all of its versions. */
function resourceTable(resources: readonly DiscoveredResource[]): string {
  const sortKey = ({ kind, group }: DiscoveredResource): string => `${kind} ${group}`.toLowerCase();
  const rows = resources
    .filter((resource) => resources.find((other) => isOfKind(other, resource)) === resource)
    .sort((left, right) => (sortKey(left) < sortKey(right) ? -1 : 1))
    .map((resource) => [
      resource.kind,
      codeList(resources.filter((other) => isOfKind(other, resource)).map(apiVersionOf)),
      code(resource.plural),
      codeList(resource.shortNames),
      scopeOf(resource),
      resource.verbs.includes('update') ? 'all' : resource.verbs.join(', '),
    ]);
  return table(['Kind', 'API version', 'Resource', 'Short names', 'Scope', 'Verbs'], rows);
}

function kindPage(kind: AnyKind, resources: readonly DiscoveredResource[], tables: FieldTables): string {
  const subresources = resources.find((resource) => isOfKind(resource, kind))?.subresources ?? [];
  return page(kind.kind, source, [
    paragraph(escaped(kind.description)),
    table(
      ['API version', 'Resource', 'Short names', 'Scope', 'Subresources'],
      [
        [
          code(apiVersion),
          code(kind.plural),
          codeList(kind.shortNames),
          scopeOf(kind),
          codeList(subresources.map(({ name }) => name)),
        ],
      ],
    ),
    'See also [all kinds](README.md).',
    ...tables.blocksOf(kind),
  ]);
}
