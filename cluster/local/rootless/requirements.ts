/** Checks whether the machine lets an ordinary user run a cluster in a user namespace. */
import { readFileSync } from 'node:fs';
import { messageOf, tryOrUndefined } from '../../../lib/errors.ts';
import { tryCommand } from '../../../nodeagent/command.ts';
import { packagesScript } from '../../host/system-packages.ts';
import { runIn } from '../network.ts';
import { enterHolder, startNewHolder } from './holder.ts';
import { idMaps, ownAccount } from './subordinate-ids.ts';

/** The kernel settings with which distributions restrict user namespaces. */
const restrictions = [
  { name: 'kernel.apparmor_restrict_unprivileged_userns', forbids: '1', allows: '0' },
  { name: 'kernel.unprivileged_userns_clone', forbids: '0', allows: '1' },
  { name: 'user.max_user_namespaces', forbids: '0', allows: '15000' },
  { name: 'user.max_net_namespaces', forbids: '0', allows: '15000' },
  { name: 'user.max_mnt_namespaces', forbids: '0', allows: '15000' },
];

/** Returns everything that stands in the way, each with the command that removes it, so that one round fixes all. */
export async function rootlessProblems(): Promise<string[]> {
  const [packages, failure] = await Promise.all([missingPackages(), tryNamespaces().catch(messageOf)]);
  if (failure === undefined) return packages;
  const causes = [...packages, ...missingIds(), ...activeRestrictions()];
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

function activeRestrictions(): string[] {
  const settingOf = (name: string): string | undefined =>
    tryOrUndefined(() => readFileSync(`/proc/sys/${name.replace('.', '/')}`, 'utf8').trim());
  return restrictions
    .filter(({ name, forbids }) => settingOf(name) === forbids)
    .map(
      ({ name, allows }) =>
        `the kernel restricts namespaces; run: echo ${name}=${allows} | sudo tee -a /etc/sysctl.d/90-gantry.conf && sudo sysctl --system`,
    );
}
