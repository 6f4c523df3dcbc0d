// @module-tag release
/**
 * Tests at-most-once execution (guarantee R4) with real containers, frozen agents and an unreachable control
 * plane. Processes are counted from the host.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Event, Task } from '../../api/kinds/resources.ts';
import { signal } from '../../cluster/host/process-identity.ts';
import { ensureNamespace, namespacePath, removeNamespace } from '../../cluster/local/network.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { eventually } from '../kit/eventually.ts';
import { freePorts } from '../kit/free-port.ts';
import { LocalCluster } from './local-cluster.ts';

/** Each job sleeps for a unique duration, which identifies its processes on the host. */
const commands = { once: ['sleep', '86400611'], more: ['sleep', '86400612'] };

function serviceOf(name: keyof typeof commands, runPolicy: string): string {
  return JSON.stringify({
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    metadata: { name },
    spec: {
      type: 'Service',
      runPolicy,
      disconnect: { lostAfterSeconds: 0 },
      template: {
        spec: {
          terminationGracePeriodSeconds: 1,
          containers: [{ name: 'main', command: commands[name] }],
        },
      },
    },
  });
}

function copies(name: keyof typeof commands): number[] {
  const line = `${commands[name].join('\0')}\0`;
  return readdirSync('/proc')
    .filter((entry) => /^\d+$/.test(entry))
    .map(Number)
    .filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8') === line;
      } catch {
        return false;
      }
    });
}

describe('a task that may run at most once', () => {
  const cluster = new LocalCluster('once');

  beforeAll(async () => {
    await cluster.up();
    await cluster.gantry(['apply', '-f', '-'], { input: serviceOf('once', 'AtMostOnce') });
    await cluster.gantry(['apply', '-f', '-'], { input: serviceOf('more', 'AtLeastOnce') });
    for (const job of ['once', 'more']) await ready(job);
  });
  afterAll(async () => {
    await cluster.remove();
    expect(cluster.traces()).toEqual([]);
  });

  async function ready(job: string): Promise<void> {
    await cluster.succeed('wait', `job/${job}`, '--for=jsonpath={.status.readyReplicas}=1', '--timeout=180s');
  }

  async function tasksOf(job: string): Promise<Task[]> {
    const { items } = await cluster.json<{ items: Task[] }>('get', 'tasks');
    return items.filter(({ spec }) => spec.job === job);
  }

  function freeze(part: string): () => void {
    const process = cluster.parts.parts[part];
    if (!process || !signal(process, 'SIGSTOP')) throw new Error(`no part ${part}`);
    return () => void signal(process, 'SIGCONT');
  }

  it('is fenced before it is replaced when its agent freezes, and is not restarted by that agent', async () => {
    const [first] = await tasksOf('once');
    const [before] = copies('once');
    let most = 0;
    const seen = new Set<number>();
    const watch = setInterval(() => {
      const now = copies('once');
      most = Math.max(most, now.length);
      for (const pid of now) seen.add(pid);
    }, 20);
    const resume = freeze(`node-${first?.spec.nodeName}`);
    try {
      await eventually('the guard ends it', () => copies('once').length === 0);
      expect((await tasksOf('once')).map(({ metadata }) => metadata.name)).toEqual(['once-0-0']);
      await eventually('another runs elsewhere', () => copies('once').length === 1);
    } finally {
      resume();
    }
    await eventually('the old one is gone', async () => {
      const names = (await tasksOf('once')).map(({ metadata }) => metadata.name);
      return names.join() === 'once-0-1';
    });
    const events = await eventually('the agent tells', async () => {
      const { items } = await cluster.json<{ items: Event[] }>('get', 'events');
      const fenced = items.filter(({ reason }) => reason === 'Fenced');
      return fenced.length > 0 && fenced;
    });
    expect(events[0]?.message).toMatch(/^the node has had no contact with the control plane since \d{4}-/);
    clearInterval(watch);
    expect(most).toBe(1);
    expect(seen.size).toBe(2);
    expect(seen).toContain(before);
    expect(copies('once')).toHaveLength(1);
  });

  it('is fenced when the API server is unreachable for longer than the lease, unlike other tasks', async () => {
    const [once] = copies('once');
    // The other task may have run on the frozen node. The extra copy there stops soon after the node
    // recovers.
    const more = await eventually('one copy of the other', () => {
      const found = copies('more');
      return found.length === 1 && found;
    });
    // The supervisor would replace the API server before the lease ends.
    const supervisor = cluster.parts.supervisor!;
    signal(supervisor, 'SIGSTOP');
    const resume = freeze('apiserver');
    try {
      await eventually('the guard ends it', () => copies('once').length === 0);
      await sleep(systemClock, 1000);
      expect(copies('once')).toEqual([]);
      expect(copies('more')).toEqual(more);
    } finally {
      resume();
      signal(supervisor, 'SIGCONT');
    }
    await eventually('it is replaced', () => copies('once').length === 1 && copies('once')[0] !== once);
    expect(copies('more')).toEqual(more);
  });

  it('is not started by a second agent that uses the same node name and certificate', async () => {
    const [{ spec } = { spec: undefined }] = await tasksOf('once');
    const agent = cluster.parts.parts[`node-${spec?.nodeName}`];
    const { bridge, nodes } = cluster.record;
    const { taskCidr = '' } = nodes.find(({ name }) => name === spec?.nodeName) ?? {};
    const [port] = await freePorts(1);
    const [node = '', ...flags] = readFileSync(`/proc/${agent?.pid}/cmdline`, 'utf8')
      .split('\0')
      .slice(0, -1);
    const scratch = join(cluster.runDirectory, 'twin');
    // The second agent gets its own network namespace, because it installs rules there.
    const [namespace, address] = [`gantry-test-twin-${process.pid}`, `${bridge?.subnet}.252`];
    await ensureNamespace(namespace, [address], bridge!);
    const others = ['--root-dir', scratch, '--run-dir', scratch, '--address', address];
    const network = ['--port', String(port), '--dns-port', '0', '--service-proxy', 'none'];
    // An IPv4-only range, to match the agent's address.
    const range = ['--task-cidr', taskCidr];
    const before = copies('once');
    const command = [`--net=${namespacePath(namespace)}`, node, ...flags, ...others, ...network, ...range];
    const second = await execa('nsenter', command, { reject: false });
    await removeNamespace(namespace);
    expect(second.exitCode).toBe(1);
    expect(second.stderr).toMatch(
      /^another agent, at [\d.]+:\d+, is already running as node n\d; give this machine its own node name/,
    );
    expect(copies('once')).toEqual(before);
  });
});
