/** Sets the container's ulimits, or refuses those that the node cannot or must not give it. */
import { readFile } from 'node:fs/promises';
import { containerSettingsOf, type Ulimit } from '../../api/kinds/tasks/container-settings.ts';
import { hardLimit } from '../../lib/hard-limit.ts';
import { readHostFacts } from '../runtime/oci/host-facts.ts';
import type { Start, StartHook } from './hook.ts';

/** The line of each resource in /proc/PID/limits. */
const titles: Record<Ulimit['name'], string> = {
  as: 'address space',
  core: 'core file size',
  cpu: 'cpu time',
  data: 'data size',
  fsize: 'file size',
  locks: 'file locks',
  memlock: 'locked memory',
  msgqueue: 'msgqueue size',
  nice: 'nice priority',
  nofile: 'open files',
  nproc: 'processes',
  rss: 'resident set',
  rtprio: 'realtime priority',
  rttime: 'realtime timeout',
  sigpending: 'pending signals',
  stack: 'stack size',
};

/** Any container may exceed the agent's own limit of these resources, because its cgroup accounts for them. */
const accounted: readonly string[] = ['memlock', 'nofile', 'nproc', 'stack'];

/** Must run after the hooks that set the container's capabilities and its runtime. */
export const ulimitsHook: StartHook = async (start) => {
  const { ulimits = [] } = containerSettingsOf(start.record.task, start.container.name);
  for (const ulimit of ulimits) {
    const problem = await problemOf(ulimit, start);
    if (!problem) continue;
    const message = `cannot set ulimit ${ulimit.name} to ${ulimit.hard < 0 ? 'unlimited' : ulimit.hard}: ${problem}`;
    return { reason: 'CreateContainerConfigError', message };
  }
  if (ulimits.length > 0) start.spec.ulimits = ulimits;
  return undefined;
};

async function problemOf({ name, hard }: Ulimit, { driver, node, spec }: Start): Promise<string | undefined> {
  if (driver !== 'oci') return `node ${node.name} has the driver ${driver}, and only oci sets ulimits`;
  const own = hardLimit(await readFile('/proc/self/limits', 'utf8'), titles[name]);
  if (own === undefined || (hard >= 0 && hard <= own)) return undefined;
  if (node.isRootless || !(await readHostFacts()).capabilities.includes('CAP_SYS_RESOURCE'))
    return `the agent of node ${node.name} has a hard limit of ${own}, and lacks CAP_SYS_RESOURCE to raise it; lower the value`;
  if (accounted.includes(name) || spec.security?.capabilities.includes('CAP_SYS_RESOURCE')) return undefined;
  return `a value above the node's ${own} needs the capability SYS_RESOURCE`;
}
