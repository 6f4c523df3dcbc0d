/**
 * Gives a rootless cluster a cgroup v2 that its user may write to, so that its tasks have limits (design 0125):
 *
 *   <cgroup>/processes          the agents, because a cgroup that passes on controllers cannot have processes itself
 *   <cgroup>/gantry/<cluster>   the nodes' cgroups, as below the top of the hierarchy for root
 *
 * Each agent enters the cgroup when it starts, so it does not matter which login session started the supervisor.
 */
import { access, constants, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { succeeds } from '../../../lib/succeeds.ts';
import { readIfExists, unifiedCgroupIn } from '../../../nodeagent/cgroup/cgroup-files.ts';
import { detectCgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import { toolEnvironment, tryCommand } from '../../../nodeagent/command.ts';
import type { ClusterHome, ClusterRecord } from '../cluster-home.ts';

export interface Delegation {
  /** The path in the cgroup hierarchy. Unset if the user has no usable cgroup. */
  cgroup?: string | undefined;
  warnings: string[];
}

const hierarchy = '/sys/fs/cgroup';
const leaf = 'processes';
const controllers = ['cpu', 'memory', 'pids'];

const scopeOf = (home: ClusterHome): string => `gantry-${home.machineName}.scope`;
const scriptOf = (home: ClusterHome): string => home.path('enter-cgroup.sh');

/** Prefers a new scope of the user's systemd, because the current cgroup usually ends with its terminal. */
export async function findDelegation(home: ClusterHome): Promise<Delegation> {
  if ((await detectCgroups())?.version !== 2)
    return withoutLimits(
      "this machine does not use cgroup v2; add systemd.unified_cgroup_hierarchy=1 to the kernel's command line, and reboot",
    );
  const manager = await userManager();
  if (manager !== undefined) {
    const missing = missingControllers(manager);
    if (missing.length === 0) return { cgroup: join(manager, 'gantry.slice', scopeOf(home)), warnings: [] };
    const directory = '/etc/systemd/system/user@.service.d';
    return withoutLimits(
      `systemd does not let your user control ${missing.join(' and ')}; run this command, and reboot: sudo mkdir -p ${directory} && printf '[Service]\\nDelegate=${controllers.join(' ')}\\n' | sudo tee ${directory}/gantry.conf`,
    );
  }
  const current = unifiedCgroupIn(readIfExists('/proc/self/cgroup'));
  const cgroup = basename(current) === leaf ? dirname(current) : current;
  const isOwn = await succeeds(access(join(hierarchy, cgroup, 'cgroup.subtree_control'), constants.W_OK));
  if (isOwn && missingControllers(cgroup).length === 0) return { cgroup, warnings: [] };
  return withoutLimits(
    `your user has no delegated cgroup and no systemd session; install dbus-user-session, run 'sudo loginctl enable-linger ${process.getuid?.()}', and then 'gantry down --keep-data' and 'gantry up'`,
  );
}

function withoutLimits(reason: string): Delegation {
  return { warnings: [`CPU and memory limits are not enforced, because ${reason}`] };
}

function missingControllers(cgroup: string): string[] {
  const present = readIfExists(join(hierarchy, cgroup, 'cgroup.controllers'))
    .trim()
    .split(' ');
  return controllers.filter((name) => !present.includes(name));
}

/** Returns the cgroup of the user's systemd, or undefined if that cannot start a scope. */
async function userManager(): Promise<string | undefined> {
  const env = { ...toolEnvironment, XDG_RUNTIME_DIR: `/run/user/${process.getuid?.()}` };
  const { stdout } = await tryCommand('systemd-run', ['--user', '--scope', 'cat', '/proc/self/cgroup'], {
    env,
  });
  return /^.*\/user@\d+\.service/.exec(unifiedCgroupIn(stdout))?.[0];
}

/** The script is a file, because systemd-run expands variables in its arguments. */
const script = `# enter-cgroup.sh STEP DIRECTORY COMMAND...: runs the command in a cgroup, with the same PID.
# The command also runs if that fails. The agent then reports that its tasks have no limits.
step=$1 group=$2
shift 2
export XDG_RUNTIME_DIR="/run/user/$(id -u)"
scope='systemd-run --user --scope --quiet --collect'
case $step in
  systemd)
    # Only systemd can move a process out of a login session, whose cgroup belongs to root.
    $scope true && exec $scope sh "$0" scope "$group" "$@" ;;
  scope)
    # systemd removes the cluster's scope whenever it is empty. The lock lets only one agent create it.
    {
      flock 9
      [ -d "$group" ] || $scope --slice=gantry.slice --unit="\${group##*/}" -p Delegate=yes sh "$0" move "$group" $$
      sh "$0" move "$group" $$
    } 9<"$0" ;;
  own)
    sh "$0" move "$group" $$ $(cat "$group/cgroup.procs") 2>/dev/null ;;
  move)
    [ -d "$group" ] && mkdir -p "$group/${leaf}" || exit
    for pid; do echo "$pid" >"$group/${leaf}/cgroup.procs"; done
    exit ;;
esac
exec "$@"
`;

export async function installCgroupScript(home: ClusterHome, { cgroup }: ClusterRecord): Promise<void> {
  if (cgroup !== undefined && readIfExists(scriptOf(home)) !== script)
    await writeFile(scriptOf(home), script);
}

/** Returns the words that run a command in the cluster's delegated cgroup. They go before those that enter namespaces. */
export function enterCgroup(home: ClusterHome, { cgroup }: ClusterRecord): string[] {
  if (cgroup === undefined) return [];
  return [
    'sh',
    scriptOf(home),
    basename(cgroup) === scopeOf(home) ? 'systemd' : 'own',
    join(hierarchy, cgroup),
  ];
}
