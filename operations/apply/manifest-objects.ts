/**
 * From manifests to objects of this server: kinds looked up, namespaces filled in. Everything is looked
 * up before the first write, so a typo in the last document stops the command before it did half.
 */

import { ApiError, asApiError, type Cause } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { ClusterAccess } from '../objects/cluster-access.ts';
import type { ApiResource } from '../objects/discovery.ts';
import { shownName, shownType } from '../objects/resource-names.ts';
import { checkName } from '../objects/target.ts';
import { definedKind } from './defined-kinds.ts';
import { DocumentedTypes } from './documented-types.ts';
import type { Manifest } from './manifest.ts';
import { withTexts } from './meant-texts.ts';
import { errorAt } from './source-text.ts';

export interface WantedObject {
  manifest: Manifest;
  resource: ApiResource;
  /** With its namespace; `metadata.name` may be absent when there is a generateName. */
  object: AnyObject;
}

interface NamespaceOption {
  /** A namespace that the user chose explicitly. A manifest that names another one is an error. */
  namespace?: string;
}

/** Throws the first problem, told at its place. */
export async function wantedObjects(
  manifests: readonly Manifest[],
  access: ClusterAccess,
  options: NamespaceOption,
): Promise<WantedObject[]> {
  const types = new DocumentedTypes(access.client, manifests);
  const wanted: WantedObject[] = [];
  for (const read of manifests) {
    const resource = await resourceOf(read, manifests, access);
    const type = read.hasDoubts ? await types.of(resource) : undefined;
    const manifest = type ? { ...read, object: withTexts(read.object, type, read.written) } : read;
    wanted.push(wantedObject(manifest, resource, { ...options, current: access.namespace }));
  }
  return wanted;
}

/** What the server has; else what a definition in the same manifests will bring. */
async function resourceOf(
  { object: { apiVersion, kind }, place }: Manifest,
  manifests: readonly Manifest[],
  { discovery }: ClusterAccess,
): Promise<ApiResource> {
  try {
    return await discovery.ofKind(apiVersion, kind);
  } catch (error) {
    if (!hasReasonNotFound(error)) throw error;
    const defined = definedKind(manifests, apiVersion, kind);
    if (defined) return defined;
    throw errorAt(place('kind'), error.message);
  }
}

function wantedObject(
  manifest: Manifest,
  resource: ApiResource,
  options: NamespaceOption & { current: string },
): WantedObject {
  const { metadata } = manifest.object;
  for (const field of ['name', 'namespace'] as const) {
    const word = metadata[field];
    if (word !== undefined && word !== '') atPlace(manifest, `metadata.${field}`, () => checkName(word));
  }
  if (!resource.namespaced) return { manifest, resource, object: manifest.object };
  if (options.namespace !== undefined && metadata.namespace && metadata.namespace !== options.namespace) {
    throw errorAt(
      manifest.place('metadata.namespace'),
      `the namespace is "${metadata.namespace}" here, but "${options.namespace}" on the command line (-n)`,
    );
  }
  const object = {
    ...manifest.object,
    metadata: { ...metadata, namespace: metadata.namespace || options.current },
  };
  return { manifest, resource, object };
}

function hasReasonNotFound(error: unknown): error is ApiError {
  return error instanceof ApiError && error.reason === 'NotFound';
}

function atPlace(manifest: Manifest, field: string, act: () => void): void {
  try {
    act();
  } catch (error) {
    throw errorAt(manifest.place(field), asApiError(error).message);
  }
}

function nameOfWanted({ resource, object }: WantedObject): string {
  return object.metadata.name ? shownName(resource, object.metadata.name) : shownType(resource);
}

/** What the server found wrong with an object, told where the manifest says it. */
export function placedError(error: unknown, wanted: WantedObject): unknown {
  if (!(error instanceof ApiError)) return error;
  const { manifest } = wanted;
  // Any other refusal has fields in the way of a rule, and its message says which.
  const isAboutFields = error.reason === 'Invalid' || error.reason === 'BadRequest';
  const causes = isAboutFields ? (error.details.causes ?? []).filter(({ field }) => field !== '') : [];
  const name = nameOfWanted(wanted);
  if (causes.length === 0) {
    const { file, line } = manifest.place('metadata.name');
    const isOthers = error.details.causes?.some(({ reason }) => reason === 'FieldManagerConflict');
    const hint = isOthers ? '\nWith --force-conflicts, apply takes these fields over.' : '';
    return new ApiError(error.reason, `${name} (${file}:${line}): ${error.message}${hint}`, {}, error);
  }
  const told = causes.map(
    (cause) => errorAt(manifest.place(cause.field), `${name}: ${causeText(cause)}`).message,
  );
  return new ApiError(error.reason, told.join('\n'), {}, error);
}

function causeText({ field, message }: Cause): string {
  return message.includes(field) ? message : `${field}: ${message}`;
}
