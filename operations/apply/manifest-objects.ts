/**
 * Resolves manifests to API objects by looking up their kinds and filling in namespaces. All lookups happen
 * before the first write, so a typo in the last document cannot leave a partial apply.
 */

import { ApiError, asApiError, type Cause, hasReason } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { ClusterAccess } from '../objects/cluster-access.ts';
import type { ApiResource } from '../objects/discovery.ts';
import { shownName, shownType } from '../objects/resource-names.ts';
import { checkName } from '../objects/target.ts';
import { withStringScalars } from './ambiguous-scalars.ts';
import { definedKind } from './defined-kinds.ts';
import { DocumentedTypes } from './documented-types.ts';
import type { Manifest } from './manifest.ts';
import { errorAt } from './source-text.ts';

export interface DesiredObject {
  manifest: Manifest;
  resource: ApiResource;
  /** The object with its namespace filled in. `metadata.name` may be unset if it has a generateName. */
  object: AnyObject;
}

interface NamespaceOption {
  /**
   * The namespace that the user specified explicitly, if any. It is an error for a manifest to specify a
   * different namespace.
   */
  namespace?: string;
}

/**
 * Converts each manifest to the object to apply, and looks up the object's API resource. Throws on the first
 * error, and reports the file and line of that error.
 */
export async function desiredObjects(
  manifests: readonly Manifest[],
  access: ClusterAccess,
  options: NamespaceOption,
): Promise<DesiredObject[]> {
  const types = new DocumentedTypes(access.client, manifests);
  const wanted: DesiredObject[] = [];
  for (const read of manifests) {
    const resource = await resourceOf(read, manifests, access);
    const type = read.hasAmbiguousScalars ? await types.of(resource) : undefined;
    const manifest = type ? { ...read, object: withStringScalars(read.object, type, read.written) } : read;
    wanted.push(desiredObject(manifest, resource, { ...options, current: access.namespace }));
  }
  return wanted;
}

/**
 * Returns the API resource for a manifest's kind, using API discovery. If the server does not know the kind,
 * looks for a CustomResourceDefinition of it among the manifests that are being applied.
 */
async function resourceOf(
  { object: { apiVersion, kind }, place }: Manifest,
  manifests: readonly Manifest[],
  { discovery }: ClusterAccess,
): Promise<ApiResource> {
  try {
    return await discovery.ofKind(apiVersion, kind);
  } catch (error) {
    if (!hasReason(error, 'NotFound')) throw error;
    const defined = definedKind(manifests, apiVersion, kind);
    if (defined) return defined;
    throw errorAt(place('kind'), error.message);
  }
}

function desiredObject(
  manifest: Manifest,
  resource: ApiResource,
  options: NamespaceOption & { current: string },
): DesiredObject {
  const { metadata } = manifest.object;
  for (const field of ['name', 'namespace'] as const) {
    const word = metadata[field];
    if (word !== undefined && word !== '') atPlace(manifest, `metadata.${field}`, () => checkName(word));
  }
  if (!resource.namespaced) return { manifest, resource, object: manifest.object };
  if (options.namespace !== undefined && metadata.namespace && metadata.namespace !== options.namespace) {
    throw errorAt(
      manifest.place('metadata.namespace'),
      `the manifest specifies namespace "${metadata.namespace}", but -n specifies "${options.namespace}"`,
    );
  }
  const object = {
    ...manifest.object,
    metadata: { ...metadata, namespace: metadata.namespace || options.current },
  };
  return { manifest, resource, object };
}

function atPlace(manifest: Manifest, field: string, act: () => void): void {
  try {
    act();
  } catch (error) {
    throw errorAt(manifest.place(field), asApiError(error).message);
  }
}

function nameOfWanted({ resource, object }: DesiredObject): string {
  return object.metadata.name ? shownName(resource, object.metadata.name) : shownType(resource);
}

/** Rewrites an API server error so that it points to the relevant lines of the manifest. */
export function withManifestPosition(error: unknown, wanted: DesiredObject): unknown {
  if (!(error instanceof ApiError)) return error;
  const { manifest } = wanted;
  // List per-field causes only for Invalid and BadRequest errors. For other errors, such as a policy denial,
  // the message already names the fields.
  const isAboutFields = error.reason === 'Invalid' || error.reason === 'BadRequest';
  const causes = isAboutFields ? (error.details.causes ?? []).filter(({ field }) => field !== '') : [];
  const name = nameOfWanted(wanted);
  if (causes.length === 0) {
    const { file, line } = manifest.place('metadata.name');
    const isOthers = error.details.causes?.some(({ reason }) => reason === 'FieldManagerConflict');
    const hint = isOthers ? '\nUse --force-conflicts to take ownership of these fields.' : '';
    return new ApiError(error.reason, `${name} (${file}:${line}): ${error.message}${hint}`, {}, error);
  }
  const messages = causes.map(
    (cause) => errorAt(manifest.place(cause.field), `${name}: ${causeText(cause)}`).message,
  );
  return new ApiError(error.reason, messages.join('\n'), {}, error);
}

function causeText({ field, message }: Cause): string {
  return message.includes(field) ? message : `${field}: ${message}`;
}
