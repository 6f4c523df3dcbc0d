// @module-tag ci
/** Tests the agent's rules beside other firewalls, on a real kernel and in separate network namespaces. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, expect, it } from 'vitest';

let seen: Record<string, unknown>;

beforeAll(async () => {
  const directory = mkdtempSync(join(tmpdir(), 'firewall-network-'));
  const script = join(import.meta.dirname, 'firewall-network.ts');
  const own = ['--net', '--mount', '--pid', '--fork', '--mount-proc'];
  try {
    seen = JSON.parse((await execa('unshare', [...own, process.execPath, script, directory])).stdout);
  } finally {
    rmSync(directory, { recursive: true });
  }
});

it.each(['iptables-nft', 'iptables-legacy'])(
  'after %s is reloaded with the policy DROP, the agent opens the traffic of the cluster and nothing else',
  (iptables) => {
    expect(seen[iptables]).toEqual({
      before: [],
      after: ['node port', 'load balancer', 'task to Service', 'task to DNS'],
      isSettled: true,
      condition: 'True',
    });
  },
);

it("a node that leaves removes its rules and keeps the firewall's policies", () => {
  expect(seen['left']).toBe('-P INPUT DROP\n-P FORWARD DROP\n-P OUTPUT ACCEPT\n'.repeat(2));
});

it('the node reports an nftables firewall until it has a rule for tasks, and notices a flush', () => {
  expect(seen['nftables']).toMatchObject({
    status: 'False',
    message: expect.stringContaining('"inet filter" drops packets'),
    flushes: 1,
  });
  expect(seen['nftables with a rule']).toBe('True');
});

it('a machine whose network lies in the Service range stays reachable, and reports the overlap', () => {
  expect(seen['overlap']).toEqual({ text: expect.stringContaining('10.96.5.'), isReachable: true });
});
