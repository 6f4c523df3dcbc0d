/** Builds REST paths of the form `/apis/<group>/<version>/namespaces/<ns>/<plural>/<name>/<subresource>`. */
import { defaultNamespace, type KindNames } from '../api/kinds/names.ts';

type Named = Pick<KindNames, 'group' | 'version' | 'plural' | 'namespaced'>;

export type Query = Record<string, string | number | boolean | undefined>;

/** Returns the path of a collection. For a namespaced kind, omitting `namespace` selects all namespaces. */
export function collectionPath({ group, version, plural, namespaced }: Named, namespace?: string): string {
  const root = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
  const scope = namespaced && namespace ? `/namespaces/${escaped(namespace)}` : '';
  return `${root}${scope}/${plural}`;
}

/**
 * Returns the path of an object or its subresource. For a namespaced kind, `namespace` defaults to `default`.
 */
export function objectPath(
  resource: Named,
  { namespace = defaultNamespace, name }: { namespace?: string; name: string },
  subresource?: string,
): string {
  const path = `${collectionPath(resource, namespace)}/${escaped(name)}`;
  return subresource === undefined ? path : `${path}/${subresource}`;
}

/**
 * Escapes a name for use as a path segment. Only characters that are not allowed in a segment are escaped,
 * because the API server accepts names such as `system:viewer` only unescaped.
 */
function escaped(name: string): string {
  return encodeURI(name).replace(/[/?#]/g, encodeURIComponent);
}

/** Appends a query string to `path`, omitting undefined parameters. */
export function withQuery(path: string, query: Query): string {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) parameters.set(name, String(value));
  }
  const text = parameters.toString();
  return text === '' ? path : `${path}?${text}`;
}
