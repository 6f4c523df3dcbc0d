/** `gantry storage enable`, `disable`, `install` and `status`, which manage shared storage. */
import { readFile } from 'node:fs/promises';
import { Node } from '../../api/kinds/resources.ts';
import { copies, sharedClassName, sharedVolumeType } from '../../api/kinds/storage/shared-storage.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { installPackages, packagesScript } from '../../cluster/host/system-packages.ts';
import { poll } from '../../lib/poll.ts';
import { parseTimeout } from '../../lib/terminal/age.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { disableSharedStorage } from '../../operations/volumes/disable-shared-storage.ts';
import { checkNodeSize, enableSharedStorage } from '../../operations/volumes/enable-shared-storage.ts';
import {
  claimedBytes,
  failingDaemons,
  healthSummary,
  readSharedHealth,
  type SharedHealth,
  unusedNodes,
} from '../../operations/volumes/shared-storage-health.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';

const pauseMs = 1000;
/** How long the agents on this machine get to notice that Ceph was installed. */
const noticeMs = 30_000;

export const install: CommandFunction = async ({ io }) => {
  await installPackages(packagesScript, ['storage']);
  io.out(`Ceph is installed; this machine's agent notices it within ${noticeMs / 1000} s\n`);
  return 0;
};

export const enable: CommandFunction<{ nodeSize?: string; timeout: string }> = async (
  context,
  _args,
  { nodeSize, timeout },
) => {
  const { io, clock, signal } = context;
  const timeoutMs = parseTimeout(timeout);
  if (nodeSize !== undefined) checkNodeSize(nodeSize);
  const { client } = await context.session();
  await installForLocalNodes(client, context);
  await enableSharedStorage(client, { nodeSize });
  io.out(`StorageClass ${sharedClassName} is enabled; waiting for Ceph\n`);
  const isHealthy = async (): Promise<boolean> => {
    const health = await readSharedHealth(client, clock);
    return health !== undefined && healthSummary(health).isHealthy;
  };
  await poll(isHealthy, { clock, intervalMs: pauseMs, timeoutMs, signal });
  return showStatus(context);
};

export const disable: CommandFunction = async ({ io, clock, signal, session }) => {
  const { client } = await session();
  await disableSharedStorage(client, {
    clock,
    signal,
    onDirectory: ({ node, path }) => io.out(`to free the disk space on node ${node}, delete ${path}\n`),
  });
  io.out('shared storage is disabled\n');
  return 0;
};

export const status: CommandFunction = (context) => showStatus(context);

/** Installs Ceph if this machine runs some of the cluster's nodes, as it does for a local cluster. */
async function installForLocalNodes(client: Client, { clock, signal }: CommandContext): Promise<void> {
  if (process.platform !== 'linux') return;
  const bootId = await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(() => undefined);
  const isLocal = ({ status }: Node): boolean =>
    Boolean(status.volumeTypes?.length) && status.nodeInfo?.bootID === bootId?.trim();
  const { items: nodes } = await client.list(Node);
  if (nodes.length < copies || !nodes.some(isLocal)) return;
  await installPackages(packagesScript, ['storage']);
  const isNoticed = async (): Promise<boolean> =>
    (await client.list(Node)).items
      .filter(isLocal)
      .every(({ status }) => status.volumeTypes?.includes(sharedVolumeType));
  await poll(isNoticed, { clock, intervalMs: pauseMs, timeoutMs: noticeMs, signal });
}

const gibibytes = (bytes: number): string => `${(bytes / 2 ** 30).toFixed(1)}Gi`;

async function showStatus({ io, clock, session }: CommandContext): Promise<number> {
  const { client } = await session();
  const health = await readSharedHealth(client, clock);
  if (!health) throw new ApiError('NotFound', "shared storage is not enabled; run 'gantry storage enable'");
  const { isHealthy, text } = healthSummary(health);
  io.out(`Health:   ${text}\n`);
  if (health.status) {
    const claimed = gibibytes(await claimedBytes(client));
    io.out(`Claimed:  ${claimed} of ${gibibytes(health.status.capacityBytes)}\n\n${nodeTable(health)}`);
  }
  const notes = [
    ...(health.status?.warnings ?? []).map((warning) => `Ceph reports: ${warning}`),
    ...(await failingDaemons(client)),
    ...unusedNodes(health),
  ];
  if (notes.length > 0) io.out(`\n${notes.join('\n')}\n`);
  return isHealthy ? 0 : exitCodes.failed;
}

function nodeTable({ settings, status }: SharedHealth): string {
  const rows = (status?.nodes ?? []).map(({ name, state, sizeBytes, usedBytes }) => {
    const monitor = settings.monitors.find(({ node }) => node === name);
    const role = monitor && (status?.quorum.includes(monitor.id) ? 'Up' : 'Down');
    return [name, state, role ?? '-', state === 'Down' ? '-' : gibibytes(usedBytes), gibibytes(sizeBytes)];
  });
  return formatTable([['NODE', 'DATA', 'MONITOR', 'USED', 'SIZE'], ...rows]);
}
