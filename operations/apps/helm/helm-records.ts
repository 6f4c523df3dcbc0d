/**
 * Reads and writes the records in which Helm keeps the revisions of a release: one Secret each, with gzipped JSON.
 * Helm has no command that ends an interrupted revision or that records objects without applying them.
 */
import { gzipSync } from 'node:zlib';
import { Secret } from '../../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { helmRecordSelector } from '../../../controllers/applications/release-secrets.ts';
import { decompressSync, storedRecord } from '../../../lib/bounded-decompression.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import type { JsonObject } from '../../../lib/json.ts';
import { parseManifests } from '../../apply/manifest.ts';
import { toYaml } from '../../apply/yaml-text.ts';
import type { AppAccess } from '../app-access.ts';

/** Label on Secret, set by the deployer of an Application. A hash of the files and values behind a Helm revision. */
export const inputsLabel = 'gantry.dev/chart-inputs';

export interface HelmHook {
  name: string;
  kind: string;
  path: string;
  manifest: string;
  events?: string[];
  last_run?: { phase?: string };
}

/** The fields of Helm's release that Gantry uses. */
export interface HelmRelease {
  name: string;
  namespace: string;
  version: number;
  info: JsonObject & { status: string; description?: string; notes?: string };
  chart: { metadata: JsonObject; values?: JsonObject | null };
  config?: JsonObject;
  manifest?: string;
  hooks?: HelmHook[];
}

export interface Revision {
  number: number;
  /** Helm's status, such as `deployed`, `failed` or `pending-upgrade`. */
  status: string;
  /** Unset if no deployer has made this revision or one before it. */
  inputs: string | undefined;
  secret: Secret;
}

export const recordName = (name: string, revision: number): string =>
  `sh.helm.release.v1.${name}.v${revision}`;

/** Returns the revisions of the Helm release that has the application's name, oldest first. */
export async function listRevisions({ client, namespace, name }: AppAccess): Promise<Revision[]> {
  const { items } = await client.list(Secret, { namespace, labelSelector: helmRecordSelector(name) });
  return items.map(revisionOf).sort((left, right) => left.number - right.number);
}

export function revisionOf(secret: Secret): Revision {
  const { version, status = '', [inputsLabel]: inputs } = secret.metadata.labels ?? {};
  return { number: Number(version), status, inputs, secret };
}

/** Throws ApiError BadRequest for a record that Helm could not read either. */
export function releaseOf({ secret }: Revision): HelmRelease {
  const release = tryOrUndefined((): HelmRelease => {
    const packed = Buffer.from(atob(secret.data?.['release'] ?? ''), 'base64');
    return JSON.parse(decompressSync('gunzip', packed, storedRecord).toString());
  });
  if (typeof release?.info?.status === 'string' && release.chart?.metadata) return release;
  throw new ApiError('BadRequest', `Helm's record in secret/${secret.metadata.name} is damaged; delete it`);
}

function recordFields(release: HelmRelease): { labels: Record<string, string>; data: { release: string } } {
  const { name, version, info } = release;
  return {
    labels: { owner: 'helm', name, version: String(version), status: info.status },
    data: { release: btoa(gzipSync(JSON.stringify(release)).toString('base64')) },
  };
}

export async function createRevision(access: AppAccess, release: HelmRelease, inputs: string): Promise<void> {
  const { labels, data } = recordFields(release);
  const name = recordName(release.name, release.version);
  const metadata = { namespace: access.namespace, name, labels: { ...labels, [inputsLabel]: inputs } };
  await access.client.create(Secret, { metadata, type: 'helm.sh/release.v1', data });
}

/** Calls `change` with the revision's current record, and stores the result. Does nothing if the record is gone. */
export async function changeRevision(
  { client, namespace, name }: AppAccess,
  number: number,
  change: (release: HelmRelease) => void,
): Promise<void> {
  const key = { namespace, name: recordName(name, number) };
  const secret = await client.get(Secret, key).catch(undefinedIfNotFound);
  if (!secret) return;
  const release = releaseOf(revisionOf(secret));
  change(release);
  const { labels, data } = recordFields(release);
  await client.patch(Secret, key, { type: 'merge', body: { metadata: { labels }, data } });
}

export async function deleteRevisions({ client }: AppAccess, revisions: readonly Revision[]): Promise<void> {
  for (const { secret } of revisions) await client.delete(Secret, secret.metadata).catch(undefinedIfNotFound);
}

/** Marks the last revision as failed if Helm was killed during it, because Helm would refuse every further operation. */
export async function endInterrupted(access: AppAccess, revisions: readonly Revision[]): Promise<void> {
  const last = revisions.at(-1);
  if (!last || !/^(pending-|uninstalling)/.test(last.status)) return;
  last.status = 'failed';
  await changeRevision(access, last.number, ({ info }) => {
    Object.assign(info, { status: 'failed', description: 'Interrupted' });
  });
}

/** Helm trims each document, so a comment protects the line breaks at the end of an object's last value. */
export function manifestOf(objects: readonly AnyObject[]): string {
  return objects.map((object) => `---\n${toYaml(object)}# End\n`).join('');
}

/** The objects have no namespace unless their templates set one. */
export function objectsIn(manifest = ''): AnyObject[] {
  return parseManifests(Buffer.from(manifest), "Helm's record", { onDuplicateKey: () => {} }).map(
    ({ object }) => object,
  );
}

export function hookObjects({ hooks = [] }: HelmRelease): AnyObject[] {
  return hooks.flatMap(({ manifest }) => objectsIn(`${manifest}\n`));
}
