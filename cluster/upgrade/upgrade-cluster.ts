/**
 * Implements `gantry upgrade`, which rolls out a build to all machines, servers first, while tasks keep
 * running. It stops at the first machine that rolls back. Running it again continues with the remaining
 * machines.
 */

import { createReadStream } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { defaultNamespace } from '../../api/kinds/names.ts';
import { Endpoints, Node } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import type { Client } from '../../client/client.ts';
import { enginesIn, manifestOf } from '../../lib/engines.ts';
import { messageOf, undefinedIfCode } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { counted } from '../../lib/plural.ts';
import { withTemporaryDirectory } from '../../lib/temporary-directory.ts';
import { isOlder } from '../../lib/versions.ts';
import { type ReleaseOutcome, releasesIn, takeRelease } from '../../nodeagent/release-requests.ts';
import { type DirectoryFlags, type MachineHome, readMachine } from '../install/machine-home.ts';
import type { Output } from '../output.ts';
import { missingFeatures, schemasOfBuild } from './missing-features.ts';
import { type AgentAccess, outcomeOn, type PackedRelease, upgradeNode } from './node-requests.ts';
import { packRelease } from './pack-release.ts';
import { type Release, withRelease } from './release.ts';
import { upgradeMachine } from './upgrade-machine.ts';
import { notesForCluster } from './upgrade-notes.ts';
import { type UpgradeOrder, type UpgradeTarget, upgradeOrder } from './upgrade-order.ts';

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
  dryRun?: boolean;
}

export interface UpgradeContext extends AgentAccess {
  client: Client;
  /**
   * The paths of Gantry's configuration and data on the machine that runs this command. They are needed to
   * upgrade this machine directly if it is a server without a node agent. Other machines are upgraded through
   * their agents.
   */
  home: MachineHome;
  /** The directory of the Gantry build that is running this command. */
  own: string;
  output: Output;
}

export async function upgradeCluster(flags: UpgradeFlags, context: UpgradeContext): Promise<number> {
  const { output, own } = context;
  const atOnce = Number(flags.atOnce);
  if (!Number.isInteger(atOnce) || atOnce < 1)
    throw new ApiError('BadRequest', `--at-once must be a whole number of at least 1, not ${flags.atOnce}`);
  return withRelease(flags.to ?? own, output, async (release) => {
    const engines = enginesIn(join(release.directory, 'dist'));
    const architecture = engines && manifestOf(engines).architecture;
    const order = await orderFor({ version: release.version, architecture }, context);
    const count = order.servers.length + order.others.length + order.serversWithoutAgent.length;
    if (count > 0) {
      await checkStoredObjects(release, flags, context);
      await printNotes(release, order, context);
    }
    for (const { metadata, status } of order.foreign)
      output.err(
        `Warning: node ${metadata.name} (${status.nodeInfo?.architecture}) will not be upgraded; run the command again with the archive of each architecture\n`,
      );
    for (const { metadata } of order.lost)
      output.err(`Warning: node ${metadata.name} is not Ready, so it will not be upgraded\n`);
    if (flags.dryRun) {
      output.out(`${counted(count, 'machine')} would get ${release.version} (dry run)\n`);
      return 0;
    }
    if (count > 0) {
      if (engines) output.out('packing the build and its engines\n');
      await withArchive(release, (packed) => {
        output.out(`build ${release.version}, ${formatMebibytes(packed.size)}\n`);
        return rollOut(order, { ...packed, atOnce, hasEngines: engines !== undefined }, context);
      });
    }
    const left = order.lost.length + order.foreign.length + order.serversWithoutAgent.length;
    output.out(
      left === 0
        ? `all machines run ${release.version}\n`
        : `${left} of the machines ${left === 1 ? 'was' : 'were'} not upgraded; see the warnings above\n`,
    );
    return left === 0 ? 0 : 1;
  });
}

async function withArchive(
  { directory, version }: Release,
  use: (packed: PackedRelease) => Promise<void>,
): Promise<void> {
  return withTemporaryDirectory('release', async (scratch) => {
    const archive = join(scratch, 'release.tar.gz');
    await packRelease(directory, archive);
    await use({ version, archive, size: (await stat(archive)).size });
  });
}

/** Prints the upgrade notes that apply to the cluster. The newer of the two builds has the notes of both. */
async function printNotes(
  { directory, version }: Release,
  { from }: UpgradeOrder,
  { client, own, output }: UpgradeContext,
): Promise<void> {
  const [to = ''] = version.split('+');
  if (from === undefined || from === to) return;
  const newer = isOlder(from, to) ? directory : own;
  const text = await readFile(join(newer, 'dist/upgrade-notes.md'), 'utf8').catch(undefinedIfCode('ENOENT'));
  const notes = text === undefined ? '' : await notesForCluster(client, { text, from, to });
  if (notes !== '') output.out(`${notes}\n`);
}

const maxNamedObjects = 20;

/** Throws ApiError Conflict if stored objects use features that the release lacks, unless `force` is set. */
async function checkStoredObjects(
  { directory, version }: Release,
  { force }: UpgradeFlags,
  { client, output }: UpgradeContext,
): Promise<void> {
  // A later version has every feature of an earlier one. The check would stall each API server for a second or more.
  const { gitVersion = '' } = (await client.raw('/version')) as { gitVersion?: string };
  if (isOlder(/gantry\.(\d+\.\d+\.\d+)/.exec(gitVersion)?.[1] ?? version, version)) return;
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

const parallelQueries = 20;

async function orderFor(
  target: Pick<UpgradeTarget, 'version' | 'architecture'>,
  context: UpgradeContext,
): Promise<UpgradeOrder> {
  const { client } = context;
  const [{ items }, { subsets = [] }] = await Promise.all([
    client.list(Node),
    client.get(Endpoints, { namespace: defaultNamespace, name: 'kubernetes' }),
  ]);
  const servers = subsets.flatMap(({ addresses = [] }) => addresses.map(({ ip }) => ip));
  const order = upgradeOrder(items, { ...target, servers });
  if (target.architecture === undefined) return order;
  const unfinished = new Set<string>();
  const slots = new InFlightLimit(parallelQueries);
  const check = async (node: Node): Promise<void> => {
    const isConcerned = node.status.nodeInfo?.architecture === target.architecture;
    if (isConcerned && !(await outcomeOn(node, context))?.usesEngines) unfinished.add(node.metadata.name);
  };
  await Promise.all(order.done.map((node) => slots.run(() => check(node))));
  return upgradeOrder(items, { ...target, servers, unfinished });
}

interface Delivery extends PackedRelease {
  atOnce: number;
  hasEngines: boolean;
}

async function rollOut(order: UpgradeOrder, delivery: Delivery, context: UpgradeContext): Promise<void> {
  const { home, output, clock } = context;
  const setting = { hasEngines: delivery.hasEngines, output };
  const remotely = (node: Node): Promise<void> =>
    upgradeOne(node.metadata.name, () => upgradeNode(node, delivery, context), setting);
  const machine = await readMachine(home).catch(() => undefined);
  for (const address of [...order.serversWithoutAgent]) {
    if (machine?.address !== address) {
      output.err(
        `Warning: server ${address} has no node agent, so it cannot be upgraded remotely; run 'gantry upgrade' on that server too\n`,
      );
      continue;
    }
    const place = { directory: releasesIn(home.data), version: delivery.version };
    const release = await takeRelease(createReadStream(delivery.archive), place);
    await upgradeOne(machine.name, () => upgradeMachine({ home, release, clock }), setting);
    order.serversWithoutAgent.splice(order.serversWithoutAgent.indexOf(address), 1);
  }
  for (const node of order.servers) await remotely(node);
  // Upgrade the first node alone, as a canary.
  const [first, ...others] = order.others;
  if (first) await remotely(first);
  const slots = new InFlightLimit(delivery.atOnce);
  let failure: unknown;
  await Promise.all(
    others.map((node) =>
      slots.run(async () => {
        if (failure === undefined)
          await remotely(node).catch((error: unknown) => {
            failure ??= error;
          });
      }),
    ),
  );
  if (failure !== undefined) throw failure;
}

/**
 * Upgrades one machine by calling `upgrade`, and prints the result. Throws ApiError Conflict if the machine rolled
 * back.
 */
async function upgradeOne(
  name: string,
  upgrade: () => Promise<ReleaseOutcome>,
  { hasEngines, output }: { hasEngines: boolean; output: Output },
): Promise<void> {
  let outcome = await upgrade();
  // A machine that ran a build before 0.2.0 knew nothing of engines. Its new build can now switch to them.
  if (hasEngines && outcome.state === 'runs' && !outcome.usesEngines) outcome = await upgrade();
  const { version, state, message = '', usesEngines } = outcome;
  if (state === 'failed')
    throw new ApiError('Conflict', `${name} is unhealthy after its upgrade: ${message}`);
  if (state !== 'runs')
    throw new ApiError('Conflict', `${name} rolled back to the previous build: ${message}`);
  output.out(`${name} runs ${version}\n`);
  if (hasEngines && !usesEngines)
    output.err(
      `Warning: ${name} still uses the system's Node.js and etcd; restart the command that runs there with --foreground, and upgrade again\n`,
    );
}
