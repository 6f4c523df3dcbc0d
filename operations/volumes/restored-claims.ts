/** Follows the claims that `gantry restore` has put back, until their nodes have said whether they have the data. */
import { Node, PersistentVolume, PersistentVolumeClaim } from '../../api/kinds/resources.ts';
import {
  isDataMissing,
  isProvisioned,
  isUnconfirmed,
  nodeOfVolume,
} from '../../api/kinds/storage/volume-names.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import type { Client } from '../../client/client.ts';
import { poll } from '../../lib/poll.ts';
import type { Waiting } from './backup-waits.ts';

export interface ClaimOutcomes {
  lost: PersistentVolumeClaim[];
  /** The claims whose node has not reported on their data, each with that node. */
  unconfirmed: { claim: PersistentVolumeClaim; node: string }[];
}

const pollMs = 250;
/** A minute is enough, because an agent checks its volumes as soon as it has listed them after the restore. */
const timeoutMs = 60_000;

/** Waits until the ready nodes have checked the claims' data. Covers all namespaces if `namespace` is unset. */
export async function untilClaimsAreChecked(
  client: Client,
  namespace: string | undefined,
  { clock, signal }: Waiting,
): Promise<ClaimOutcomes> {
  const check = async (isLast: boolean): Promise<ClaimOutcomes | false> => {
    signal.throwIfAborted();
    const { isSettled, ...outcomes } = await readOutcomes(client, namespace);
    return (isSettled || isLast) && outcomes;
  };
  return (await poll(check, { clock, intervalMs: pollMs, timeoutMs, signal }))!;
}

async function readOutcomes(
  client: Client,
  namespace: string | undefined,
): Promise<ClaimOutcomes & { isSettled: boolean }> {
  const [claims, volumeList, nodeList] = await Promise.all([
    client.list(PersistentVolumeClaim, { namespace }),
    client.list(PersistentVolume),
    client.list(Node),
  ]);
  const volumes = new Map(volumeList.items.map((volume) => [volume.metadata.name, volume]));
  const nodes = new Map(nodeList.items.map((node) => [node.metadata.name, node]));
  const result: ClaimOutcomes & { isSettled: boolean } = { lost: [], unconfirmed: [], isSettled: true };
  for (const claim of claims.items) {
    const volume = volumes.get(claim.spec.volumeName ?? '');
    const isLost = claim.status.phase === 'Lost';
    if (!volume || volume.spec.claimRef?.uid !== claim.metadata.uid || !isProvisioned(volume)) {
      if (isLost) result.lost.push(claim);
      continue;
    }
    const name = nodeOfVolume(volume) ?? '';
    const node = nodes.get(name);
    if (node && isUnconfirmed(volume)) {
      result.unconfirmed.push({ claim, node: name });
      if (isConditionTrue(node.status.conditions, 'Ready')) result.isSettled = false;
    } else if (!node || isDataMissing(volume)) {
      result.lost.push(claim);
      // Wait until the claim's phase is Lost too, because `gantry volume restore --lost` selects claims by phase.
      if (!isLost) result.isSettled = false;
    }
  }
  return result;
}
