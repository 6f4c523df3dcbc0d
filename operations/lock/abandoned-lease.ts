/**
 * Frees the Lease of a holder that crashed long ago. A waiter normally takes over a Lease only after it has seen no
 * renewal for the whole lease duration, which works with any clock skew. A waiter with a shorter timeout never could.
 *
 * Invariant: no single wrong clock frees a Lease. The API server's clock must show it as abandoned, and so must the
 * clock of this machine compared with that of the holder.
 */
import { Lease } from '../../api/kinds/resources.ts';
import type { WatchContext } from '../watch/streams.ts';

interface LeaseRequest extends WatchContext {
  lease: { namespace: string; name: string };
}

/** Throws the API server's error, such as Conflict if the Lease changes meanwhile. */
export async function freeIfAbandoned({ client, clock, lease, signal }: LeaseRequest): Promise<void> {
  const found = await client.get(Lease, lease, { signal });
  const { holderIdentity, renewTime = '', leaseDurationSeconds } = found.spec;
  if (!holderIdentity || !leaseDurationSeconds) return;
  const isOld = (time: string, nowMs: number): boolean =>
    nowMs - Date.parse(time) > 2000 * leaseDurationSeconds;
  if (!isOld(renewTime, clock.now())) return;
  // Check the API server's clock too: `managedFields` has the time of the last write, and a dry run the current time.
  const writtenAt =
    (found.metadata.managedFields ?? [])
      .map(({ time = '' }) => time)
      .sort()
      .at(-1) ?? '';
  const probe = { metadata: { namespace: lease.namespace, generateName: 'clock-' } };
  const { creationTimestamp = '' } = (await client.create(Lease, probe, { dryRun: true, signal })).metadata;
  if (!isOld(writtenAt, Date.parse(creationTimestamp))) return;
  await client.update(Lease, { ...found, spec: { ...found.spec, holderIdentity: '' } }, { signal });
}
