/** Checks that the kernel offers the cgroup controllers with which a node limits its tasks. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { detectCgroups } from '../../nodeagent/cgroup/cgroups.ts';
import type { Driver } from '../host/driver.ts';
import { type Finding, findingsOf } from './finding.ts';
import { agentOf, type Host } from './host.ts';

const { ok, warning, failure } = findingsOf('cgroups');
const root = '/sys/fs/cgroup';
const needed = ['cpu', 'memory', 'pids'];

export interface CgroupFacts {
  version: number;
  controllers: readonly string[];
}

export async function checkCgroups(host: Host): Promise<Finding[]> {
  const driver = agentOf(host)?.driver;
  if (!host.runsAsRoot || driver === undefined || driver === 'unconfined') return [];
  const version = (await detectCgroups(root))?.version;
  if (version === undefined) return judgeCgroups(undefined, driver);
  const controllers =
    version === 2
      ? (await readFile(`${root}/cgroup.controllers`, 'utf8')).trim().split(' ')
      : needed.filter((name) => existsSync(`${root}/${name}`));
  return judgeCgroups({ version, controllers }, driver);
}

export function judgeCgroups(facts: CgroupFacts | undefined, driver: Driver): Finding[] {
  const missing = needed.filter((name) => !facts?.controllers.includes(name));
  if (facts && missing.length === 0) return [ok(`cgroup v${facts.version} with ${needed.join(', ')}`)];
  const problem = facts
    ? `cgroup v${facts.version} lacks these controllers: ${missing.join(', ')}`
    : `no cgroup file system is mounted at ${root}`;
  const advice = facts
    ? `add ${missing.map((name) => `cgroup_enable=${name}`).join(' ')} to the kernel's command line, and reboot`
    : `run Gantry on Linux with cgroups, or pass --driver unconfined`;
  return driver === 'auto'
    ? [warning(`${problem}, so tasks run as plain processes without resource limits`, advice)]
    : [failure(`${problem}, so --driver ${driver} cannot run containers`, advice)];
}
