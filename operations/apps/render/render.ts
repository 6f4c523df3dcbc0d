/** Recognizes what the paths of an application hold, and renders it. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, normalize, relative } from 'node:path';
import { catalogNamespace } from '../../../api/kinds/applications/application-names.ts';
import { isKind } from '../../../api/kinds/health/related.ts';
import { Secret } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { addToGroup } from '../../../lib/group-by.ts';
import { someNames } from '../../../lib/name-list.ts';
import { isWithin } from '../../../lib/platform.ts';
import { type Manifest, parseManifests } from '../../apply/manifest.ts';
import { manifestFiles } from '../../apply/manifest-directory.ts';
import { defaultComposeFiles, looksLikeCompose } from '../../compose/detect.ts';
import { chartFolder } from './chart-inputs.ts';
import { renderCompose } from './compose.ts';
import { renderChart } from './helm.ts';
import { kustomizationFiles, renderKustomization } from './kustomize.ts';
import { skipWarning } from './other-files.ts';
import type { RenderRequest } from './rendering.ts';
import { decryptSopsFiles, requireNoCiphertext } from './sops-files.ts';

/** Throws ApiError if the rendering fails or is empty, because releasing nothing would prune the whole application. */
export async function render(given: RenderRequest): Promise<Manifest[]> {
  const paths = given.paths.map((path) => normalize(path).replace(/(?<=.)\/$/, ''));
  for (const path of paths)
    if (!existsSync(join(given.directory, path)))
      throw new ApiError('BadRequest', `the commit has no ${path}`);
  await decryptSopsFiles(given, paths);
  const manifests = await renderPaths({ ...given, paths });
  await requireNoCiphertext(given, manifests);
  warnOfReadableSecrets(given, manifests);
  if (manifests.length > 0) return manifests;
  throw new ApiError(
    'BadRequest',
    `${paths.join(', ')} yields no objects; to remove everything, delete the application`,
  );
}

function warnOfReadableSecrets(
  { decrypted, onWarning }: RenderRequest,
  manifests: readonly Manifest[],
): void {
  const holders = new Map<string, string[]>();
  for (const { object } of manifests) {
    const file = isKind(object, Secret) ? undefined : decrypted.fileOfValueIn(object);
    if (file !== undefined) addToGroup(holders, file, `${object.kind} ${object.metadata.name}`);
  }
  for (const [file, objects] of holders)
    onWarning(
      `viewers can read a value of ${file} in ${someNames(objects, 3)}; if it is secret, pass it in a Secret`,
    );
}

async function renderPaths(request: RenderRequest): Promise<Manifest[]> {
  const { directory, paths, values } = request;
  if (request.access.namespace === catalogNamespace) {
    // The deployers of other namespaces do not need Ajv and CEL, which the parser of templates loads.
    const templates = (await import('./template-folders.ts')).renderTemplateFolders(request);
    if (templates.length > 0) return templates;
  }
  const [first = '', ...others] = paths;
  const chart = chartFolder(request);
  if (chart !== undefined) {
    await decryptSopsFiles(request, [join(chart, 'values.yaml')]);
    return renderChart({ ...request, paths: [chart, ...others] });
  }
  const composeFiles = paths.flatMap((path) => composeFilesAt(join(directory, path)));
  if (composeFiles.length === 0 && Object.keys(values).length > 0)
    throw new ApiError(
      'BadRequest',
      `spec.values applies to Compose files and Helm charts, and ${first} is neither`,
    );
  const manifests: Manifest[] = [];
  for (const path of paths.filter((each) => composeFilesAt(join(directory, each)).length === 0))
    manifests.push(...(await readManifests(request, path)));
  return composeFiles.length === 0
    ? manifests
    : [...manifests, ...(await renderCompose(request, composeFiles))];
}

/** Returns the folder, if the path is one of the marker files or a folder that has one. */
function folderWith(
  { directory }: RenderRequest,
  path: string,
  markers: readonly string[],
): string | undefined {
  if (markers.includes(basename(path))) return dirname(path);
  return markers.some((marker) => existsSync(join(directory, path, marker))) ? path : undefined;
}

function composeFilesAt(path: string): string[] {
  const files = statSync(path).isDirectory() ? defaultComposeFiles(path) : [path];
  return files.every((file) => looksLikeCompose(readFileSync(file), file)) ? files : [];
}

async function readManifests(request: RenderRequest, path: string): Promise<Manifest[]> {
  const { directory, decrypted, onWarning } = request;
  const kustomization = folderWith(request, path, kustomizationFiles);
  if (kustomization !== undefined) return renderKustomization(request, kustomization);
  const root = join(directory, path);
  decrypted.require((file) => isWithin(root, join(directory, file)) && /\.(ya?ml|json)$/.test(file));
  if (!statSync(root).isDirectory()) return parseManifests(readFileSync(root), path);
  const manifests: Manifest[] = [];
  for (const file of await manifestFiles(root, true)) {
    if (/\/\./.test(file.slice(root.length))) continue;
    const name = relative(directory, file);
    // SOPS leaves the names of fields readable, so a file that is skipped needs no key.
    const warning = skipWarning(readFileSync(file), name);
    if (warning !== undefined) {
      onWarning(warning);
      continue;
    }
    await decryptSopsFiles(request, [name]);
    manifests.push(...parseManifests(readFileSync(file), name));
  }
  return manifests;
}
