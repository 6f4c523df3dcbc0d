/** Checks whether the machine lets an ordinary user run a cluster in a user namespace. */

import { messageOf } from '../../../lib/errors.ts';
import { tryCommand } from '../../../nodeagent/command.ts';
import { namespaceRestrictions } from '../../../nodeagent/runtime/namespace-restrictions.ts';
import { packagesScript } from '../../host/system-packages.ts';
import { runIn } from '../network.ts';
import { enterHolder, startNewHolder } from './holder.ts';
import { idMaps, ownAccount } from './subordinate-ids.ts';

/** Returns everything that stands in the way, each with the command that removes it, so that one round fixes all. */
export async function rootlessProblems(): Promise<string[]> {
  const [packages, failure] = await Promise.all([missingPackages(), tryNamespaces().catch(messageOf)]);
  if (failure === undefined) return packages;
  const causes = [...packages, ...missingIds(), ...namespaceRestrictions()];
  return causes.length > 0 ? causes : [`this machine does not allow user namespaces (${failure})`];
}

/** Ubuntu lets the namespaces be created but grants no privileges in them, so the check uses some. */
async function tryNamespaces(): Promise<undefined> {
  const script = `unshare --pid --fork --mount-proc true; ip link add probe type bridge
ip link add one type veth peer name two; nft add table ip probe`;
  await startNewHolder(async (pid) => {
    await runIn({ enter: enterHolder(pid) }, ['sh', '-ec', script]);
    return false;
  });
}

async function missingPackages(): Promise<string[]> {
  const { exitCode, stderr } = await tryCommand('sh', [packagesScript, 'local-node', 'rootless']);
  if (exitCode === 0) return [];
  const [, command] = /install them as root: +(.+)/.exec(stderr) ?? [];
  return [
    command
      ? `system packages are missing; run: sudo sh -c 'apt-get update && ${command}'`
      : stderr.trim().replaceAll('gantry: ', '').replaceAll('\n', '; '),
  ];
}

function missingIds(): string[] {
  try {
    idMaps(ownAccount());
    return [];
  } catch (error) {
    return [messageOf(error)];
  }
}
