/**
 * Handles the resource list (APIResourceList) that an aggregated API server publishes. Its entries are merged
 * into the discovery documents of Gantry's own API server.
 */

import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import type { DiscoveredResource } from '../discovery/discovery.ts';

export type ResourceList = readonly JsonObject[];

/** Returns the resources in a discovery document. Throws if the document is not an APIResourceList. */
export function resourceListOf(document: unknown): ResourceList {
  const resources =
    isJsonObject(document) && document['kind'] === 'APIResourceList' ? document['resources'] : undefined;
  if (!Array.isArray(resources)) throw new Error('the response is not an APIResourceList');
  return resources.filter(isJsonObject);
}

/**
 * Converts the discovery entries of an aggregated API server to resources. Subresources such as `pods/status`
 * are grouped under their parent resource. Metrics adapters list subresources, such as `pods/http_requests`,
 * without the parent. In that case the parent is added with no verbs.
 */
export function aggregatedResources(
  group: string,
  version: string,
  list: ResourceList,
): DiscoveredResource[] {
  const words = (value: unknown): string[] => (Array.isArray(value) ? value.map(String) : []);
  const text = (value: unknown, otherwise: string): string =>
    typeof value === 'string' && value !== '' ? value : otherwise;
  const kindOf = (entry: JsonObject) => ({
    group: text(entry['group'], group),
    version: text(entry['version'], version),
    kind: text(entry['kind'], ''),
  });
  const named = list.filter(({ name }) => typeof name === 'string');
  const plurals = new Set(named.map(({ name }) => String(name).split('/')[0]!));
  return [...plurals].map((plural) => {
    const parts = named.filter(({ name }) => String(name).startsWith(`${plural}/`));
    const own = named.find(({ name }) => name === plural);
    const entry = own ?? { kind: parts[0]?.['kind'], namespaced: parts[0]?.['namespaced'] };
    return {
      group,
      version,
      plural,
      kind: kindOf(entry).kind,
      singular: text(entry['singularName'], ''),
      namespaced: entry['namespaced'] === true,
      shortNames: words(entry['shortNames']),
      categories: words(entry['categories']),
      verbs: words(entry['verbs']),
      subresources: parts.map((part) => ({
        name: String(part['name']).slice(plural.length + 1),
        verbs: words(part['verbs']),
        kind: kindOf(part),
      })),
    };
  });
}
