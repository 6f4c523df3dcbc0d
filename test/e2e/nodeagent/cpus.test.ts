// @module-tag ci
/**
 * Tests exclusive cores on a real node: Guaranteed tasks that request whole cores get them, other tasks are
 * kept off them, and they are released afterwards.
 */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { detectCgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import { formatCpuList } from '../../../nodeagent/cpus-and-devices/cpu-list.ts';
import { CpuPool } from '../../../nodeagent/cpus-and-devices/cpu-pool.ts';
import { machineCpus } from '../../../nodeagent/cpus-and-devices/machine-cpus.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';

const sleeping = { command: ['sleep', '100000'] };
const whole = { requests: { cpu: '1', memory: '16Mi' }, limits: { cpu: '1', memory: '16Mi' } };

describe.each(['oci', 'cri'] as const)('a node with the static cpu policy, driver %s', (driver) => {
  const agent = new LocalAgent(driver);
  let all: number[] = [];
  let pool: CpuPool;

  const up = async (): Promise<void> => {
    const cpus = await machineCpus();
    all = [...cpus.keys()];
    const cgroups = (await detectCgroups())!;
    pool = new CpuPool({
      cpus,
      reserved: all.length - 1,
      cgroups,
      logger: silentLogger,
      records: () => agent.records,
      groupOf: ({ uid }) => `/${agent.marker}/${uid}`,
    });
    await agent.up({ cpus: pool });
    pool.start();
  };
  const down = async (): Promise<void> => {
    await pool.stop();
    await agent.stop();
  };
  beforeAll(up);
  afterAll(async () => {
    await pool.stop();
    await agent.remove();
  });

  /** Returns the cores that the kernel allows the task's process to use. */
  const coresOf = async (name: string): Promise<string> => {
    const pid = (await agent.get(name)).status.containerStatuses?.[0]?.pid;
    return /^Cpus_allowed_list:\s*(\S+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? '';
  };
  const told = ({ status }: Task): string | undefined => status.containerStatuses?.[0]?.cpus;

  it('assigns an exclusive core, moves other tasks off it, and reports it', async () => {
    await agent.create('shares', sleeping);
    await agent.running('shares');
    expect(await coresOf('shares')).toBe(formatCpuList(all));
    await agent.create('owns', { ...sleeping, resources: whole });
    const last = String(all.at(-1));
    expect(told(await agent.running('owns'))).toBe(last);
    expect(await coresOf('owns')).toBe(last);
    expect(await coresOf('shares')).toBe(formatCpuList(all.slice(0, -1)));
    await agent.create('comes', sleeping);
    await agent.running('comes');
    expect(await coresOf('comes')).toBe(formatCpuList(all.slice(0, -1)));
  });

  it('keeps a second task waiting until the core is released, also across an agent restart', async () => {
    await agent.create('waits', { ...sleeping, resources: whole });
    const waiting = ({ status }: Task): boolean =>
      status.containerStatuses?.[0]?.state.waiting?.reason === 'CpusTaken';
    await agent.until('waits', 'it waits', waiting);
    await down();
    await up();
    expect(await coresOf('owns')).toBe(String(all.at(-1)));
    expect(told(await agent.get('owns'))).toBe(String(all.at(-1)));
    await agent.delete('owns');
    expect(told(await agent.running('waits'))).toBe(String(all.at(-1)));
    await agent.delete('waits');
    await eventually('the others have it back', async () => (await coresOf('shares')) === formatCpuList(all));
  });
});
