/**
 * Implements `gantry upgrade`, which rolls out a build to all machines, servers first, while tasks keep
 * running. It stops at the first machine that rolls back. Running it again continues with the remaining
 * machines.
 */

import { createReadStream } from 'node:fs';
import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { defaultNamespace } from '../../api/kinds/names.ts';
import { Endpoints, Node } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { readBody } from '../../api/meta/bounded-body.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import type { Client } from '../../client/client.ts';
import type { requestNode } from '../../client/transport/node-request.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { growingInterval, poll } from '../../lib/poll.ts';
import { type ReleaseOutcome, releasesIn, takeRelease } from '../../nodeagent/release-requests.ts';
import type { DirectoryFlags } from '../install/machine-home.ts';
import { type MachineHome, readMachine } from '../install/machine-home.ts';
import type { Output } from '../output.ts';
import { missingFeatures, schemasOfBuild } from './missing-features.ts';
import { packRelease } from './pack-release.ts';
import { type Release, withRelease } from './release.ts';
import { upgradeMachine } from './upgrade-machine.ts';
import { type UpgradeOrder, upgradeOrder } from './upgrade-order.ts';

export interface UpgradeFlags extends DirectoryFlags {
  /**
   * The Gantry build to upgrade to, as a directory or an archive. Defaults to the build that is running
   * `gantry upgrade`.
   */
  to?: string;
  /** The number of nodes to upgrade concurrently. Servers are always upgraded one at a time. */
  atOnce: string;
  /** Whether to install a build that lacks features which stored objects use. */
  force?: boolean;
}

export interface UpgradeContext {
  client: Client;
  requestAgent: (node: Node, request: Parameters<typeof requestNode>[2]) => ReturnType<typeof requestNode>;
  /**
   * The paths of Gantry's configuration and data on the machine that runs this command. They are needed to
   * upgrade this machine directly if it is a server without a node agent. Other machines are upgraded through
   * their agents.
   */
  home: MachineHome;
  /** The directory of the Gantry build that is running this command. */
  own: string;
  output: Output;
  clock: Clock;
}

const pollMs = 500;
/**
 * How long to wait for a machine to report the result of its upgrade. This is longer than a machine needs to
 * try the new build and then roll back (upgrade-machine.ts).
 */
const outcomeTimeoutMs = 240_000;

export async function upgradeCluster(flags: UpgradeFlags, context: UpgradeContext): Promise<number> {
  const { output, own } = context;
  const atOnce = Number(flags.atOnce);
  if (!Number.isInteger(atOnce) || atOnce < 1)
    throw new ApiError('BadRequest', `--at-once must be a whole number of at least 1, not ${flags.atOnce}`);
  return withRelease(flags.to ?? own, output, async (release) => {
    const order = await orderFor(release.version, context);
    if (order.servers.length + order.others.length + order.serversWithoutAgent.length > 0)
      await checkStoredObjects(release, flags, context);
    for (const { metadata } of order.lost)
      output.err(`Warning: node ${metadata.name} is not Ready, so it will not be upgraded\n`);
    const scratch = await mkdtemp(join(tmpdir(), 'gantry-release-'));
    try {
      const archive = join(scratch, 'release.tar.gz');
      await packRelease(release.directory, archive);
      const { size } = await stat(archive);
      output.out(`build ${release.version}, ${formatMebibytes(size)}\n`);
      await rollOut(order, { release, archive, size, atOnce }, context);
    } finally {
      await rm(scratch, { recursive: true, force: true });
    }
    const left = order.lost.length + order.serversWithoutAgent.length;
    output.out(
      left === 0
        ? `all machines run ${release.version}\n`
        : `${left} of the machines ${left === 1 ? 'was' : 'were'} not upgraded; see the warnings above\n`,
    );
    return left === 0 ? 0 : 1;
  });
}

const maxNamedObjects = 20;

/** Throws ApiError Conflict if stored objects use features that the release lacks, unless `force` is set. */
async function checkStoredObjects(
  { directory, version }: Release,
  { force }: UpgradeFlags,
  { client, output }: UpgradeContext,
): Promise<void> {
  const schemas = await schemasOfBuild(directory).catch((error: unknown) => {
    output.err(
      `Warning: cannot check whether build ${version} supports the stored objects: ${messageOf(error)}\n`,
    );
  });
  const missing = schemas ? await missingFeatures(client, schemas) : [];
  if (missing.length === 0) return;
  const lines = missing
    .slice(0, maxNamedObjects)
    .map(
      ({ object, fields }) => `  ${object}: ${fields.slice(0, 3).join(', ') || 'the build lacks this kind'}`,
    );
  if (missing.length > maxNamedObjects) lines.push(`  and ${missing.length - maxNamedObjects} more`);
  const problem = `build ${version} lacks features that these objects use:\n${lines.join('\n')}\n`;
  if (force) output.err(`Warning: ${problem}`);
  else
    throw new ApiError(
      'Conflict',
      `${problem}No machine was changed. Edit or delete these objects first, or pass --force to install the build anyway`,
    );
}

async function orderFor(version: string, { client }: UpgradeContext): Promise<UpgradeOrder> {
  const [{ items }, { subsets = [] }] = await Promise.all([
    client.list(Node),
    client.get(Endpoints, { namespace: defaultNamespace, name: 'kubernetes' }),
  ]);
  const servers = subsets.flatMap(({ addresses = [] }) => addresses.map(({ ip }) => ip));
  return upgradeOrder(items, { servers, version });
}

interface Delivery {
  release: Release;
  archive: string;
  size: number;
  atOnce: number;
}

async function rollOut(order: UpgradeOrder, delivery: Delivery, context: UpgradeContext): Promise<void> {
  const { home, output, clock } = context;
  const machine = await readMachine(home).catch(() => undefined);
  for (const address of [...order.serversWithoutAgent]) {
    if (machine?.address !== address) {
      output.err(
        `Warning: server ${address} has no node agent, so it cannot be upgraded remotely; run 'gantry upgrade' on that server too\n`,
      );
      continue;
    }
    const { version } = delivery.release;
    const place = { directory: releasesIn(home.data), version };
    const release = await takeRelease(createReadStream(delivery.archive), place);
    report(machine.name, await upgradeMachine({ home, release, clock }), output);
    order.serversWithoutAgent.splice(order.serversWithoutAgent.indexOf(address), 1);
  }
  for (const node of order.servers) await upgradeNode(node, delivery, context);
  // Upgrade the first node alone, as a canary.
  const [first, ...others] = order.others;
  if (first) await upgradeNode(first, delivery, context);
  const slots = new InFlightLimit(delivery.atOnce);
  let failure: unknown;
  await Promise.all(
    others.map((node) =>
      slots.run(async () => {
        if (failure === undefined)
          await upgradeNode(node, delivery, context).catch((error: unknown) => {
            failure ??= error;
          });
      }),
    ),
  );
  if (failure !== undefined) throw failure;
}

/**
 * Uploads the release to a node and waits for the node's upgrade to finish. Throws ApiError Conflict if the
 * node rolled the upgrade back.
 */
async function upgradeNode(
  node: Node,
  { release: { version }, archive, size }: Delivery,
  { requestAgent, clock, output }: UpgradeContext,
): Promise<void> {
  const path = `/release?version=${encodeURIComponent(version)}`;
  const body = createReadStream(archive);
  (await requestAgent(node, { method: 'PUT', path, length: size, body })).resume();
  const finalOutcome = async (): Promise<ReleaseOutcome | false> => {
    const outcome = await outcomeOn(node, requestAgent);
    return outcome?.version === version && outcome.state !== 'trying' && outcome;
  };
  const outcome = await poll(finalOutcome, {
    clock,
    intervalMs: growingInterval(pollMs),
    timeoutMs: outcomeTimeoutMs,
  });
  if (!outcome)
    throw new ApiError(
      'Timeout',
      `node ${node.metadata.name} did not report the result of its upgrade; check the node before you continue`,
    );
  report(node.metadata.name, outcome, output);
}

/** Returns the node's latest upgrade result, or undefined while its agent is restarting. */
async function outcomeOn(
  node: Node,
  ask: UpgradeContext['requestAgent'],
): Promise<ReleaseOutcome | undefined> {
  try {
    const answer = await ask(node, { method: 'GET', path: '/release' });
    return JSON.parse((await readBody(answer, 1024 * 1024)).toString()) as ReleaseOutcome;
  } catch (error) {
    if (hasReason(error, 'ServiceUnavailable')) return undefined;
    throw error;
  }
}

function report(name: string, { version, state, message = '' }: ReleaseOutcome, output: Output): void {
  if (state !== 'runs')
    throw new ApiError('Conflict', `${name} rolled back to the previous build: ${message}`);
  output.out(`${name} runs ${version}\n`);
}
