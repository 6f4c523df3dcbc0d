/**
 * Chooses how Helm writes a release: on the server, as Helm 4 does, or with patches from the client, as Helm 3 does. Some
 * charts work only the second way. An annotation on the objects records the choice, so that dry runs predict the writes.
 */
import { fieldManagerAnnotation, helmManager } from '../../../api/kinds/applications/application-names.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { applyTogether } from '../../apply/apply-objects.ts';
import type { DesiredObject } from '../../apply/manifest-objects.ts';
import type { AppAccess } from '../app-access.ts';
import { settingsFor } from '../plan/write-objects.ts';
import { isChartHook, withAnnotations } from './chart-hooks.ts';
import { withEncodedData } from './chart-objects.ts';

export const isAppliedOnServer = (objects: readonly AnyObject[]): boolean =>
  objects.some(({ metadata }) => metadata.annotations?.[fieldManagerAnnotation] !== undefined);

/** Returns the objects as Helm will write them. */
export async function forHelm(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  hasServerSideApply: boolean,
): Promise<DesiredObject[]> {
  const plain = wanted.map((one) => ({ ...one, object: withEncodedData(one.object) }));
  if (!hasServerSideApply || (await needsClientSide(access, plain))) return plain;
  const marks = {
    [fieldManagerAnnotation]: helmManager,
    'meta.helm.sh/release-name': access.name,
    'meta.helm.sh/release-namespace': access.namespace,
  };
  return plain.map((one) => {
    if (isChartHook(one.object)) return one;
    const object = withAnnotations(one.object, marks);
    object.metadata.labels = { ...object.metadata.labels, 'app.kubernetes.io/managed-by': 'Helm' };
    return { ...one, object };
  });
}

/** Chooses again for the objects of an earlier release, because the live objects have changed since. */
export async function withCurrentMethod(
  access: AppAccess,
  wanted: readonly DesiredObject[],
): Promise<readonly DesiredObject[]> {
  if (!isAppliedOnServer(wanted.map(({ object }) => object))) return wanted;
  const unmarked = wanted.map((one) => {
    const { [fieldManagerAnnotation]: _manager, ...annotations } = one.object.metadata.annotations ?? {};
    return { ...one, object: { ...one.object, metadata: { ...one.object.metadata, annotations } } };
  });
  return (await needsClientSide(access, unmarked)) ? unmarked : wanted;
}

/**
 * A server-side apply refuses a port or a variable that occurs twice. It also keeps a default that the new version rules
 * out, such as the limits of a rolling update when the strategy becomes `Recreate`.
 */
async function needsClientSide({ client }: AppAccess, wanted: readonly DesiredObject[]): Promise<boolean> {
  const errorOf = (request: Promise<unknown>): Promise<ApiError | undefined> =>
    request.then(
      () => undefined,
      (error: unknown) => {
        if (error instanceof ApiError) return error;
        throw error;
      },
    );
  for (const one of wanted) {
    const { resource, object } = one;
    if (resource.verbs.length === 0 || object.spec === undefined) continue;
    const patch = { type: 'apply', body: object, fieldManager: helmManager, force: true } as const;
    const refusal = await errorOf(client.patch(resource, object.metadata, patch, { dryRun: true }));
    if (hasReason(refusal, 'BadRequest')) return true;
    // Helm deletes a hook before it creates it again.
    if (!hasReason(refusal, 'Invalid') || isChartHook(object)) continue;
    if (!(await errorOf(applyTogether(client, [one], settingsFor(one, { dryRun: true }))))) return true;
  }
  return false;
}

/** The fields by which Helm's patches identify the items of a list. */
const mergeKeys = ['name', 'containerPort', 'port', 'mountPath'];

/** Returns whether a list has two items that a patch cannot tell apart, so that Helm may reorder, mix or drop them. */
export function hasAmbiguousList(value: unknown, field = ''): boolean {
  if (isJsonObject(value))
    return Object.entries(value).some(([key, member]) => hasAmbiguousList(member, key));
  if (!Array.isArray(value)) return false;
  const items = value.filter(isJsonObject);
  // One volume can have several mounts.
  const repeats = (key: string): boolean => {
    const keys = items.flatMap((item) => item[key] ?? []);
    return new Set(keys).size < keys.length && !(field === 'volumeMounts' && key === 'name');
  };
  return mergeKeys.some(repeats) || items.some((item) => hasAmbiguousList(item));
}
