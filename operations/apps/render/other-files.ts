/**
 * Recognizes the files of other tools in a folder of manifests.
 *
 * Invariant: a file that may be meant as a manifest is never skipped, because the release would prune its objects.
 */
import { basename } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { plainValue, readDocuments } from '../../apply/documents.ts';
import { kustomizationFiles } from './kustomize.ts';

/** One of these at the top level marks a manifest, even if the others are misspelled or missing. */
const manifestField =
  /^(?:api_?version|kind|metadata|spec|data|stringData|binaryData|items|rules|subjects)\b/i;
/** These settings of Fleet do not change which objects are deployed, or their content. */
const fleetSettingsWithoutEffect = new Set([
  'name',
  'labels',
  'defaultNamespace',
  'namespace',
  'namespaceLabels',
  'namespaceAnnotations',
  'dependsOn',
  'diff',
  'correctDrift',
  'rolloutStrategy',
]);

/**
 * Returns a warning if the file is clearly no manifest. Throws ApiError BadRequest for a syntax error, and for a file
 * that would make its tool deploy something else than the manifests of the folder.
 */
export function skipWarning(bytes: Buffer, file: string): string | undefined {
  // This saves parsing most manifests twice.
  if (/^(?:apiVersion|kind):/m.test(bytes.toString('latin1'))) return undefined;
  const documents = readDocuments(bytes, file).map(plainValue);
  const roots = documents.flat();
  if (documents.length === 0 || !roots.every(isJsonObject)) return undefined;
  const fields = [...new Set(roots.flatMap((root) => Object.keys(root)))];
  if (fields.some((field) => manifestField.test(field))) return undefined;
  if (kustomizationFiles.includes(basename(file)))
    throw new ApiError(
      'BadRequest',
      `${file} is in a folder of manifests; name its own folder in spec.source.paths`,
    );
  if (/^fleet\.ya?ml$/.test(basename(file))) return fleetWarning(file, fields);
  if (roots.some(containsManifest)) return undefined;
  return `${file} is skipped, because it is not a manifest: it has no apiVersion, kind or metadata`;
}

/** Wrong indentation can put a whole manifest below another key. */
function containsManifest(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return ('kind' in value && 'metadata' in value) || Object.values(value).some(containsManifest);
}

function fleetWarning(file: string, fields: readonly string[]): string {
  const effective = fields.filter((field) => !fleetSettingsWithoutEffect.has(field));
  if (effective.length > 0)
    throw new ApiError(
      'BadRequest',
      `${file}: Gantry does not follow Fleet's ${effective.join(', ')}, which can change what is deployed; name the manifests, the Kustomization, or the chart and its values files in spec.source.paths, or remove the file`,
    );
  const namespace = fields.some((field) => /^(defaultN|n)amespace$/.test(field))
    ? "; objects without a namespace go into the application's"
    : '';
  return `${file} is skipped, so Fleet's settings have no effect (${fields.join(', ')})${namespace}`;
}
