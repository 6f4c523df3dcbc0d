/**
 * `gantry remove node/n3`: drains the node, moves all its local volumes, deletes it and revokes its certificates.
 * If the machine is a control plane server that is down, the command also removes the machine's etcd member.
 *
 * Without `--keep-volumes`, a move that fails keeps the node in the cluster. So does a volume that cannot move, but
 * only at a terminal: released scripts rely on the removal of such a node, and its data stays on the machine.
 * `--keep-volumes` also removes a node of shared storage that is down for good.
 */
import { serverPath } from '../../api/kinds/control-plane/control-plane.ts';
import { Node } from '../../api/kinds/resources.ts';
import { volumeWithClaim } from '../../api/kinds/storage/volume-names.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import type { Client } from '../../client/client.ts';
import { objectPath } from '../../client/resource-path.ts';
import { parseTimeout } from '../../lib/terminal/age.ts';
import { UnreachableNodeError } from '../../operations/nodes/drain.ts';
import {
  refuseRemainingClaims,
  refuseStrandedClaims,
  refuseUncopiedImages,
  refuseUnmovableClaims,
  volumesWithDataOn,
} from '../../operations/nodes/remaining-volumes.ts';
import { SharedStorageDownError, waitUntilSpare } from '../../operations/volumes/shared-storage-health.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import { nodeNames } from './cordon.ts';
import { type DrainOptions, nodeDrainer } from './drain.ts';

export const remove: CommandFunction<DrainOptions> = async (context, args, options) => {
  const { client } = await context.session();
  const isStrict = !options.keepVolumes && context.terminal.isInteractive;
  const stopsIf = isStrict ? 'unmoved' : 'failed';
  const drain = await nodeDrainer(context, { ...options, volumes: 'all', stopsIf, avoid: nodeNames(args) });
  const warned = new Set<string>();
  const onUnchecked = (message: string): void => {
    if (!warned.has(message)) context.io.err(`Warning: ${message}\n`);
    warned.add(message);
  };
  const check = { client, onUnchecked };
  return eachReported(context, nodeNames(args), async (name) => {
    const wasServer = await removeDeadServer(client, name);
    if (wasServer === 'removed') context.io.out(`etcd member ${name} removed\n`);
    const node = await client.get(Node, { name }).catch((error: unknown) => {
      // A missing Node is not an error if the machine was a server, because a server started with --no-agent
      // has no Node.
      if (wasServer === undefined || !hasReason(error, 'NotFound')) throw error;
      if (wasServer instanceof ApiError) throw wasServer;
    });
    if (!node) return;
    let isStorageDown = false;
    const acceptStorageDown = (error: unknown): void => {
      if (!options.keepVolumes || !(error instanceof SharedStorageDownError)) throw error;
      isStorageDown = true;
    };
    // The agent of a node that is not ready would never report that the tasks have terminated.
    if (isConditionTrue(node.status.conditions, 'Ready'))
      try {
        if (isStrict) await refuseUnmovableClaims(check, name);
        await drain(name).catch(acceptStorageDown);
        if (!options.keepVolumes) await refuseUncopiedImages(check, name);
        if (isStrict) await refuseRemainingClaims(check, name);
      } catch (error) {
        if (!(error instanceof UnreachableNodeError)) throw error;
        if (!options.keepVolumes) await refuseStrandedClaims(check, name);
        context.io.err(
          `Warning: node ${name} has become unreachable, so it is removed without finishing the drain\n`,
        );
      }
    // A node that is down was not drained, and may hold the last copy of shared data.
    const { clock, signal, io } = context;
    const timeoutMs = parseTimeout(options.timeout);
    const onWait = (text: string): void => io.err(`${text}\n`);
    if (!isStorageDown)
      await waitUntilSpare(name, { client, clock, signal, timeoutMs, onWait }).catch(acceptStorageDown);
    const volumes = await volumesWithDataOn(check, name);
    await client.raw(objectPath(Node, { name }, 'removal'), { method: 'POST', body: {} });
    context.io.out(`node/${name} removed; run 'gantry leave' on the machine to clean it up\n`);
    if (isStorageDown)
      io.err(
        `Warning: shared storage is down, and node ${name} may hold the last copy of its data; its files stay on the removed machine\n`,
      );
    if (volumes.length > 0)
      context.io.err(
        `Warning: the data of ${volumes.map(volumeWithClaim).join(', ')} stays on the removed machine; the PersistentVolumeClaims are in phase Lost until the machine rejoins as node ${name}\n`,
      );
  });
};

/**
 * If the machine is a control plane server that is down, removes its etcd member. The result is one of:
 * - 'removed': the etcd member was removed.
 * - A Conflict error: the API server refused, because the machine is still running. The error is not thrown,
 *   because the caller can still remove the machine's Node.
 * - undefined: the machine is not a control plane server, or the user may not remove etcd members.
 */
async function removeDeadServer(client: Client, name: string): Promise<'removed' | ApiError | undefined> {
  try {
    await client.raw(serverPath(name), { method: 'DELETE' });
    return 'removed';
  } catch (error) {
    if (error instanceof ApiError && error.reason === 'Conflict') return error;
    // If the user is not allowed to remove etcd members, skip that step and treat the machine as an ordinary
    // node. Only administrators may remove etcd members, but other users may have permission to remove nodes.
    if (hasReason(error, 'NotFound', 'Forbidden', 'MethodNotAllowed')) return undefined;
    throw error;
  }
}
