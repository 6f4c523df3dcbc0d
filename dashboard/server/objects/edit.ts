/**
 * Reviews and stores an edit from the YAML editor. Only the fields that the user changed are written, so
 * hidden Secret values and other people's changes are kept.
 *
 * Invariant: an edit is stored only if the object still has the content against which it was reviewed.
 */
import { createHash } from 'node:crypto';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { canonicalJson } from '../../../operations/apply/canonical-json.ts';
import type { Manifest } from '../../../operations/apply/manifest.ts';
import {
  type DesiredObject,
  desiredObjects,
  withManifestPosition,
} from '../../../operations/apply/manifest-objects.ts';
import { errorAt } from '../../../operations/apply/source-text.ts';
import { retryOnConflict } from '../../../operations/objects/conflict-retry.ts';
import type { Located } from '../../../operations/objects/object-source.ts';
import { affectsPlan, planManifest } from '../../../operations/plan/manifest-plan.ts';
import type { EditRequest, EditReview } from '../../protocol/http.ts';
import { boundedManifests } from '../bounded-manifests.ts';
import type { Viewer } from '../viewer.ts';
import { mergeEdit } from './merge-edit.ts';
import { planSummary } from './plan-summary.ts';
import { editablePart, isSecret, objectDiff, shownObject } from './shown-object.ts';

interface Edit {
  original: AnyObject;
  wanted: DesiredObject;
  apply: string | undefined;
}

export async function editObject(viewer: Viewer, request: EditRequest, clock: Clock): Promise<EditReview> {
  const warnings = new Set<string>();
  const onWarning = (text: string): void => void warnings.add(text);
  const client = viewer.withWarningHandler(onWarning);
  const edit = await readEdit(viewer, request);
  const { before, object } = await write(client, edit);
  const diff = objectDiff(before, object);
  const dryRun = async () => ({ verb: 'configured' as const, before, object });
  const needsPlan = edit.apply === undefined && diff.length > 0 && affectsPlan(object);
  const plan = needsPlan
    ? await planManifest({ client: viewer.client, clock, wanted: [edit.wanted], onWarning, dryRun }).then(
        planSummary,
        (error: unknown) => void onWarning(`the scheduler's plan is not available: ${messageOf(error)}`),
      )
    : undefined;
  const { conflicts } = mergeEdit({
    original: edit.original,
    edited: edit.wanted.object,
    current: shownObject(before),
  });
  return { version: versionOf(before), diff, conflicts, warnings: [...warnings], plan };
}

async function readEdit({ client, kinds }: Viewer, request: EditRequest): Promise<Edit> {
  const located = await kinds.locate(request);
  const access = { client, discovery: kinds.discovery, namespace: located.key.namespace ?? '' };
  const manifests = [request.original, request.edited].map((text) => onlyManifest(text, located));
  const [original, wanted] = await desiredObjects(manifests, access, {});
  return { original: original!.object, wanted: wanted!, apply: request.apply };
}

function onlyManifest(text: string, { resource, key }: Located): Manifest {
  const manifests = boundedManifests(text, 'editor');
  const [manifest] = manifests;
  if (!manifest || manifests.length > 1)
    throw new ApiError('BadRequest', `the editor must contain one object, but contains ${manifests.length}`);
  const { apiVersion, kind, metadata, status } = manifest.object;
  const fixed = {
    apiVersion: [apiVersion, resource.apiVersion],
    kind: [kind, resource.kind],
    'metadata.name': [metadata.name, key.name],
    'metadata.namespace': [metadata.namespace ?? key.namespace, key.namespace],
    status: [status, undefined],
  };
  for (const [field, [given, expected]] of Object.entries(fixed))
    if (given !== expected)
      throw errorAt(
        manifest.place(field),
        `${field} cannot be edited; ${expected ? `change it back to "${expected}"` : 'remove it'}`,
      );
  return manifest;
}

async function write(
  client: Client,
  { original, wanted, apply }: Edit,
): Promise<Record<'before' | 'object', AnyObject>> {
  const { resource, object: edited } = wanted;
  const parameters = {
    dryRun: apply === undefined,
    fieldManager: 'gantry-dashboard',
    fieldValidation: 'Strict',
  } as const;
  const merge = async () => {
    const before = await client.get(resource, edited.metadata);
    if (apply !== undefined && apply !== versionOf(before))
      throw new ApiError(
        'Conflict',
        `${resource.kind} "${edited.metadata.name}" was changed after your review, so nothing was applied; review your changes again`,
      );
    return { before, merged: mergeEdit({ original, edited, current: before }).value as AnyObject };
  };
  return retryOnConflict(merge, async ({ before, merged }) => {
    try {
      return { before, object: await client.update(resource, merged, parameters) };
    } catch (error) {
      throw withManifestPosition(error, wanted);
    }
  });
}

function versionOf(object: AnyObject): string {
  const { uid, resourceVersion } = object.metadata;
  // Hash a Secret's resourceVersion instead of its content, because a short value could be guessed from its hash.
  const content = isSecret(object) ? resourceVersion : editablePart(shownObject(object));
  return createHash('sha256').update(canonicalJson({ uid, content })).digest('base64url');
}
