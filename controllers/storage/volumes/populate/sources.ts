/** The table of the kinds that a claim can name as its data source, and the lookup of a claim's source. */
import type { PersistentVolumeClaim } from '../../../../api/kinds/resources.ts';
import type { SourceReference } from '../../../../api/kinds/storage/data-source.ts';
import { formatBytes, resourceAmounts } from '../../../../api/meta/quantity.ts';
import type { Caches } from '../../../../client/controller.ts';
import { backupSource } from '../../backups/restore/backup-source.ts';
import { claimSource } from './claim-source.ts';
import { snapshotSource } from './snapshot-source.ts';
import { type DataSource, isProblem, type SourceData, type SourceProblem } from './source.ts';

export const dataSources: readonly DataSource[] = [claimSource, snapshotSource, backupSource];

export function resolveSource(
  { metadata, spec }: PersistentVolumeClaim,
  { apiGroup, kind, name, namespace }: SourceReference,
  caches: Caches,
): SourceData | SourceProblem {
  const what = `${kind} ${JSON.stringify(name)}`;
  if (namespace !== '' && namespace !== metadata.namespace) {
    const message = `${what} is in namespace ${namespace}; a data source must be in the claim's own namespace`;
    return { reason: 'UnsupportedSource', message };
  }
  const source = dataSources.find(({ resource }) => resource.kind === kind && resource.group === apiGroup);
  if (!source) {
    const shown = (name: string, group: string): string => `${name} (apiGroup ${JSON.stringify(group)})`;
    const known = dataSources.map(({ resource }) => shown(resource.kind, resource.group)).join(', ');
    const message = `Gantry cannot fill a volume from a ${shown(kind, apiGroup)}; use one of ${known}`;
    return { reason: 'UnsupportedSource', message };
  }
  const object = caches.cache(source.resource).get(`${metadata.namespace}/${name}`);
  if (!object) return { reason: 'SourceNotFound', message: `${what} not found` };
  if (object.metadata.deletionTimestamp !== undefined)
    return { reason: 'SourceNotReady', message: `${what} is being deleted` };
  const data = source.resolve(object, caches);
  if (isProblem(data) || data.bytes <= (resourceAmounts(spec.resources.requests)['storage'] ?? 0))
    return data;
  const message = `${what} needs ${formatBytes(data.bytes)}, but the claim requests ${spec.resources.requests['storage']}; create the claim again with a larger size`;
  return { reason: 'SourceTooLarge', message };
}
