/** Publishes the templates of a repository to the catalog, as one ConfigMap for each folder. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import { generatedManifest, type Manifest } from '../../apply/manifest.ts';
import { readTemplateFolders } from '../templates/catalog.ts';
import { definitionFile, parseTemplate } from '../templates/template.ts';
import type { RenderRequest } from './rendering.ts';

/** Returns nothing if no path holds templates. Throws ApiError BadRequest for an invalid one, which rejects the commit. */
export function renderTemplateFolders({ directory, paths, values }: RenderRequest): Manifest[] {
  const found = paths
    .map((path) => join(directory, path))
    .map((path) => (statSync(path).isDirectory() ? [...readTemplateFolders(path)] : []));
  const empty = paths.filter((_path, index) => found[index]!.length === 0);
  if (empty.length === paths.length) return [];
  if (empty.length > 0)
    throw new ApiError('BadRequest', `${empty[0]} has no folder with a ${definitionFile}`);
  if (Object.keys(values).length > 0)
    throw new ApiError('BadRequest', 'spec.values does not apply to a repository of templates');
  return found
    .flat()
    .map(([name, data]) =>
      generatedManifest(
        { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data },
        parseTemplate(name, data).place(''),
      ),
    );
}
