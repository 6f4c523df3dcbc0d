/** Tests the check of kernel limits, on a directory that is laid out as /proc. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Node } from '../../../api/kinds/resources.ts';
import { judgeNodeLimits } from '../../../cluster/doctor/check-cluster.ts';
import { type Load, limitProblems } from '../../../cluster/doctor/limits.ts';
import { type KernelLimits, readKernelLimits } from '../../../nodeagent/stats/kernel-limits.ts';
import { linux, needs, root } from '../../kit/prerequisites.ts';

const arpLimit = 'sys/net/ipv4/neigh/default/gc_thresh3';
const conntrackLimit = 'sys/net/netfilter/nf_conntrack_max';
const overflowed = { 'net/stat/arp_cache': 'entries  table_fulls\n00000400 00000000\n00000400 0000001f\n' };
/** The kernel's defaults with 2 GiB of memory. */
const defaults = {
  [arpLimit]: '1024\n',
  'sys/net/ipv6/neigh/default/gc_thresh3': '1024\n',
  'net/stat/arp_cache': 'entries  table_fulls\n00000003 00000000\n',
  [conntrackLimit]: '65536\n',
  'sys/net/netfilter/nf_conntrack_count': '12\n',
  'sys/fs/inotify/max_user_instances': '128\n',
  'sys/fs/inotify/max_user_watches': '8192\n',
  'sys/fs/file-max': '9223372036854775807\n',
  'sys/fs/file-nr': '992\t0\t9223372036854775807\n',
  'sys/fs/nr_open': '1048576\n',
  'self/limits': 'Max open files            1024                 4096                 files\n',
};

async function machine(changes: Record<string, string> = {}, inotifyInstances = 0): Promise<KernelLimits> {
  const proc = mkdtempSync(join(tmpdir(), 'gantry-proc-'));
  onTestFinished(() => rmSync(proc, { recursive: true }));
  for (const [path, text] of Object.entries({ ...defaults, ...changes })) {
    mkdirSync(dirname(join(proc, path)), { recursive: true });
    writeFileSync(join(proc, path), text);
  }
  mkdirSync(join(proc, '7/fd'), { recursive: true });
  symlinkSync('anon_inode:[eventfd]', join(proc, '7/fd/0'));
  for (let fd = 1; fd <= inotifyInstances; fd++) symlinkSync('anon_inode:inotify', join(proc, `7/fd/${fd}`));
  return { ...(await readKernelLimits('self', proc)), memoryBytes: 2 ** 31, hasSystemd: true };
}

const judge = (limits: KernelLimits, load: Partial<Load> = {}) =>
  limitProblems(limits, { tasks: 110, nodes: 1, usesIpv6: false, ...load });
const settings = (...args: Parameters<typeof judge>): string[] =>
  judge(...args).map(({ message }) => message.split(' is ')[0] ?? '');

describe('kernel limits', needs(linux), () => {
  it('suffice by default for one node, also with IPv6 or little memory', async () => {
    expect(judge(await machine(), { usesIpv6: true })).toEqual([]);
    expect(judge({ ...(await machine({ [conntrackLimit]: '7680' })), memoryBytes: 1e9 })).toEqual([]);
  });

  it('are too low for a node with more tasks', async () => {
    expect(settings(await machine(), { tasks: 250 })).toEqual([
      'net.ipv4.neigh.default.gc_thresh3',
      'net.netfilter.nf_conntrack_max',
      'fs.inotify.max_user_instances',
      'fs.inotify.max_user_watches',
      "Gantry's limit of open files",
    ]);
  });

  it('include the IPv6 neighbour table only in a cluster that uses IPv6', async () => {
    expect(settings(await machine(), { nodes: 150 })).toEqual([]);
    expect(judge(await machine(), { nodes: 150, usesIpv6: true })).toMatchObject([
      {
        message: expect.stringContaining(
          'is 1024, but a node with 110 tasks in a cluster of 150 nodes can need 1088',
        ),
        advice:
          "run as root: printf '%s\\n' net.ipv6.neigh.default.gc_thresh2=2048 net.ipv6.neigh.default.gc_thresh3=4096 >/etc/sysctl.d/90-gantry-neighbours-ipv6.conf && sysctl -p /etc/sysctl.d/90-gantry-neighbours-ipv6.conf",
      },
    ]);
  });

  it('are reported after an overflow, until the user has followed the advice', async () => {
    expect(judge(await machine(overflowed))[0]?.advice).toContain('gc_thresh3=16384');
    expect(judge(await machine({ ...overflowed, [arpLimit]: '16384' }))).toEqual([]);
  });

  it('are reported when they are nearly reached', needs(root), async () => {
    const limits = await machine({ 'sys/net/netfilter/nf_conntrack_count': '60000' }, 110);
    expect(limits.inotifyInstances.used).toBe(110);
    expect(judge(limits).map(({ advice }) => advice)).toEqual([
      expect.stringMatching(/modules-load\.d.*nf_conntrack_max=262144 /),
      expect.stringContaining('max_user_instances=512 '),
    ]);
  });

  it('are skipped if the kernel does not show them, or they are unlimited', async () => {
    const limits = await machine({ [arpLimit]: '', [conntrackLimit]: '0', 'self/limits': '' });
    expect(judge(limits, { nodes: 5000 })).toEqual([]);
  });

  it('are checked on every node, with one warning for the nodes that share a problem', async () => {
    const [low, raised] = [
      await machine({ 'self/limits': '' }),
      await machine({ [arpLimit]: '8192', 'self/limits': '' }),
    ];
    const status = { capacity: { pods: '110' }, daemonEndpoints: {} };
    const nodes = Array.from(
      { length: 500 },
      (_, at) => ({ metadata: { name: `n${at}` }, spec: {}, status }) as unknown as Node,
    );
    const findings = judgeNodeLimits(nodes, new Map(nodes.map((node, at) => [node, at < 2 ? low : raised])));
    expect(findings.map(({ message }) => message)).toEqual([
      expect.stringMatching(
        /^nodes n0, n1: net.ipv4.neigh.default.gc_thresh3 is 1024, .* 500 nodes can need 1068/,
      ),
    ]);
  });
});
