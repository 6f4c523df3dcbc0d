/** Compares the objects in the cluster with those of the running release, by a dry run on the API server. */
import { fieldManagerAnnotation } from '../../api/kinds/applications/application-names.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { isJsonObject, sameJson } from '../../lib/json.ts';
import { someNames } from '../../lib/name-list.ts';
import { applyTogether } from '../apply/apply-objects.ts';
import type { DesiredObject } from '../apply/manifest-objects.ts';
import { lastAppliedAnnotation } from '../apply/three-way-merge.ts';
import { shownName } from '../objects/resource-names.ts';
import type { AppAccess } from './app-access.ts';
import { isRestorable, settingsFor } from './apply-release.ts';

export interface Drift {
  wanted: DesiredObject;
  /** Names the object and its changed fields, but no value, because viewers may not read Secrets. */
  text: string;
}

/** A field that the release does not set is no drift, so controllers and autoscalers may add their own. */
export async function findDrift({ client }: AppAccess, wanted: readonly DesiredObject[]): Promise<Drift[]> {
  const found: Drift[] = [];
  for (const one of wanted.filter(isRestorable)) {
    const name = shownName(one.resource, one.object.metadata.name);
    try {
      const { verb, before, object } = (
        await applyTogether(client, [one], settingsFor(one, { dryRun: true }))
      )[0]!;
      const fields =
        before && verb === 'configured' ? changedFields(contentOf(before), contentOf(object)) : [];
      if (!before) found.push({ wanted: one, text: `${name} was deleted` });
      else if (fields.length > 0)
        found.push({ wanted: one, text: `${name} differs in ${someNames(fields, 3)}` });
    } catch (error) {
      if (!hasReason(error, 'Invalid', 'Forbidden', 'BadRequest', 'Conflict')) throw error;
      found.push({ wanted: one, text: `${name} cannot be applied again: ${error.message}` });
    }
  }
  return found;
}

function contentOf({
  status: _status,
  metadata: { labels, annotations = {} },
  ...content
}: AnyObject): object {
  // These record only how the object was written.
  const {
    [lastAppliedAnnotation]: _lastApplied,
    [fieldManagerAnnotation]: _manager,
    ...others
  } = annotations;
  return { ...content, metadata: { labels, annotations: others } };
}

/** `right` is the result of applying the release again. A field that only `left` has was added by another writer. */
function changedFields(left: unknown, right: unknown, path = ''): string[] {
  if (right === undefined || sameJson(left, right)) return [];
  if (Array.isArray(left) && Array.isArray(right) && left.length === right.length)
    return left.flatMap((item, index) => changedFields(item, right[index], `${path}[${index}]`));
  if (!isJsonObject(left) || !isJsonObject(right)) return [path];
  return Object.keys({ ...left, ...right }).flatMap((key) =>
    changedFields(left[key], right[key], path === '' ? key : `${path}.${key}`),
  );
}
