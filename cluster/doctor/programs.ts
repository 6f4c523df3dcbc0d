/** Checks that the programs that the machine's components run are installed, and are recent enough. */

import { join } from 'node:path';
import { enginePath, enginesIn, ownEngines, withEngines } from '../../lib/engines.ts';
import { findProgram } from '../../lib/find-program.ts';
import { isOlder } from '../../lib/versions.ts';
import { runCommand, toolEnvironment, tryCommand } from '../../nodeagent/command.ts';
import {
  cniDirectories,
  cniDirectoriesWith,
  cniPlugins,
  cniVersion,
  findCniPlugin,
} from '../../nodeagent/network/cni-plugins.ts';
import { packagesScript } from '../host/system-packages.ts';
import { packagesOf } from '../install/machine-components.ts';
import { usesSystemd } from '../install/start-supervisor.ts';
import { type Finding, findingsOf } from './finding.ts';
import { type Host, query } from './host.ts';
import { missingFixes } from './missing-fixes.ts';

const { ok, warning, failure } = findingsOf('programs');

export interface ProgramFacts {
  /** The program's name. A CNI plugin is named `cni/PLUGIN`. */
  name: string;
  /** Undefined if the program is not installed. */
  path?: string | undefined;
  /** Whether the program is only in the user's PATH, where the component that runs it cannot find it. */
  isOutOfReach?: boolean;
  /** What the program prints when it is asked for its version. */
  versionText?: string | undefined;
}

const versionArguments: Readonly<Record<string, string>> = {
  etcd: '--version',
  haproxy: '-vv',
  runc: '--version',
  conmon: '--version',
  nft: '--version',
};

export async function checkPrograms(host: Host): Promise<Finding[]> {
  const sets = host.runsAsRoot ? packagesOf(host.machine) : [];
  const listed = sets.length > 0 ? await runCommand('sh', [packagesScript, '--list', ...sets]) : '';
  const names = [...listed.matchAll(/^\S+/gm)].flatMap(([name]) =>
    name.startsWith('cni/') ? cniPlugins.map((plugin) => `cni/${plugin}`) : name,
  );
  const programs = await Promise.all(names.map((name) => examine(name, host)));
  const { node } = process.versions;
  const findings = judgePrograms(programs, { node, hasApt: findProgram('apt-get') !== undefined });
  if (host.reportsMissingFixes)
    for (const { name, versionText } of [{ name: 'Node.js', versionText: node }, ...programs])
      findings.push(...missingFixes(name, versionIn(versionText) ?? ''));
  return findings;
}

async function examine(name: string, { home, userPath, machine }: Host): Promise<ProgramFacts> {
  const engines = machine.release === undefined ? ownEngines : enginesIn(join(machine.release, 'dist'));
  if (name.startsWith('cni/')) {
    const path = findCniPlugin(name.slice('cni/'.length), cniDirectoriesWith(engines));
    if (path === undefined || name !== 'cni/bridge') return { name, path };
    const env = { ...toolEnvironment, CNI_COMMAND: 'VERSION' };
    return { name, path, versionText: (await tryCommand(path, [], { env, timeoutMs: 10_000 })).stdout };
  }
  const isEtcd = name === 'etcd';
  const own = isEtcd ? ownEtcd(machine) : undefined;
  const inSystem = own ?? findProgram(name, withEngines(isEtcd ? undefined : engines));
  const forUser = findProgram(name, userPath);
  // A supervisor that systemd does not start inherits the user's PATH, and finds etcd in it.
  const inheritsPath = isEtcd && own === undefined && !usesSystemd(home);
  const path = inheritsPath ? (forUser ?? inSystem) : (inSystem ?? forUser);
  const flag = versionArguments[name];
  const versionText = path && flag && (await query(path, flag)).stdout;
  return { name, path, versionText, isOutOfReach: !inheritsPath && path !== inSystem };
}

/** An installed server runs the etcd that its record names, which can differ from that of its release. */
function ownEtcd({ release, programs }: Host['machine']): string | undefined {
  return release === undefined ? enginePath(ownEngines, 'etcd') : programs?.etcd;
}

/** Reports programs that are missing, too old or outside the system directories. `node` is Node.js's version. */
export function judgePrograms(
  programs: readonly ProgramFacts[],
  { node, hasApt }: { node: string; hasApt: boolean },
): Finding[] {
  const versions = programs.flatMap(({ name, versionText }) => {
    const version = name in versionArguments ? versionIn(versionText) : undefined;
    return version === undefined ? [] : `${name} ${version}`;
  });
  return [
    ok([`Node.js ${node}`, ...versions].join(', ')),
    ...(isOlder(node, '26')
      ? [warning(`Node.js ${node} is not supported`, 'install Node.js 26 or newer')]
      : []),
    ...missingPrograms(programs, hasApt),
    ...programs.flatMap((program) => [...reachOf(program), ...ageOf(program)]),
  ];
}

function missingPrograms(programs: readonly ProgramFacts[], hasApt: boolean): Finding[] {
  const missing = programs.filter(({ path }) => path === undefined).map(({ name }) => name);
  const plugins = missing.filter((name) => name.startsWith('cni/')).map((name) => name.slice('cni/'.length));
  const commands = missing.filter((name) => !name.startsWith('cni/'));
  // The install script checks only for the bridge plugin, so it installs the plugins only if that one is missing.
  const installs = { commands: hasApt, plugins: hasApt && plugins.includes('bridge') };
  const installed = [
    ...(installs.commands ? commands : []),
    ...(installs.plugins ? ['the CNI plugins'] : []),
  ];
  const findings: Finding[] = [];
  if (installed.length > 0)
    findings.push(ok(`'gantry server' and 'gantry join' install what is missing: ${installed.join(', ')}`));
  if (commands.length > 0 && !installs.commands)
    findings.push(
      failure(
        `these programs are not installed: ${commands.join(', ')}`,
        "install them with this system's package manager, or copy them to /usr/local/bin",
      ),
    );
  if (plugins.length > 0 && !installs.plugins)
    findings.push(
      // Only tasks with host ports or bandwidth limits need plugins other than bridge and host-local.
      (plugins.includes('bridge') || plugins.includes('host-local') ? failure : warning)(
        `these CNI plugins are not installed: ${plugins.join(', ')}`,
        `install the CNI plugins, version 1.0 or newer, in one of ${cniDirectories.join(', ')}`,
      ),
    );
  return findings;
}

function reachOf({ name, path, isOutOfReach }: ProgramFacts): Finding[] {
  if (!isOutOfReach) return [];
  return [
    (name === 'etcd' ? failure : warning)(
      `${path} is outside the system directories, where Gantry's components look for programs`,
      `link it: ln -s ${path} /usr/local/bin/${name}`,
    ),
  ];
}

function ageOf({ name, versionText = '' }: ProgramFacts): Finding[] {
  const version = versionIn(versionText);
  if (version === undefined) return [];
  if (name === 'etcd' && isOlder(version, '3.4'))
    return [failure(`etcd ${version} is too old`, 'install etcd 3.4 or newer in /usr/local/bin')];
  if (name === 'cni/bridge' && !versionText.includes(`"${cniVersion}"`))
    return [
      failure(
        `the CNI plugins do not support version ${cniVersion} of the CNI specification, so Pods get no network`,
        `replace them with version 1.0 or newer; Gantry uses the first of ${cniDirectories.join(', ')} that has them`,
      ),
    ];
  if (name !== 'haproxy') return [];
  const advice = 'install HAProxy 2.6 or newer, built with Lua';
  if (isOlder(version, '2.6'))
    return [warning(`HAProxy ${version} is too old to serve Ingresses and Gateways`, advice)];
  return /\s-LUA\b/.test(versionText)
    ? [warning('HAProxy lacks Lua, which Ingresses and Gateways need', advice)]
    : [];
}

function versionIn(text = ''): string | undefined {
  return /\d+\.\d+(\.\d+)?/.exec(text)?.[0];
}
