import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Peer } from '../../../api/kinds/nodes/wireguard-peers.ts';
import { tunnelsOf } from '../../../cluster/wireguard/topology.ts';

const peer = (name: string, fields: Partial<Peer> = {}): Peer => ({
  name,
  publicKey: name,
  addresses: [],
  ...fields,
});
const server = (name: string): Peer => peer(name, { apiPort: 6443, externalAddress: `external-${name}` });

/** Returns the peer to which `from` sends the packets for `to`. */
function nextHop(from: Peer, to: Peer, peers: Peer[], relays: string[]): string | undefined {
  const tunnels = tunnelsOf(from, { cidr: '', peers, relays });
  return tunnels.find(({ peer, relayed }) => [peer, ...relayed].includes(to))?.peer.name;
}

test('machines of one private network use it, and others use the external address', () => {
  const target = peer('a', { externalAddress: '203.0.113.1', localAddress: '10.0.0.1', network: 'first' });
  const endpoint = (own: Peer) => tunnelsOf(own, { cidr: '', peers: [target], relays: [] })[0]?.endpoint;
  expect([endpoint(peer('b', { network: 'first' })), endpoint(peer('c'))]).toEqual([
    '10.0.0.1',
    '203.0.113.1',
  ]);
});

test('both machines of a pair choose the same running relay, and keep it when another is lost', async () => {
  const names = fc.uniqueArray(fc.stringMatching(/^n[a-z]{1,4}$/), { minLength: 2, maxLength: 2 });
  await fc.assert(
    fc.property(names, fc.subarray(['s1', 's2', 's3'], { minLength: 1 }), ([first, second], relays) => {
      const [left, right] = [peer(first!), peer(second!)];
      const peers = [left, right, ...['s1', 's2', 's3'].map(server)];
      const relay = nextHop(left, right, peers, relays);
      expect(relays).toContain(relay);
      expect(nextHop(right, left, peers.toReversed(), relays)).toBe(relay);
      const before = nextHop(left, right, peers, ['s1', 's2', 's3'])!;
      if (relays.includes(before)) expect(relay).toBe(before);
    }),
  );
});

test('a server that only one machine of a pair reaches is not its relay', () => {
  const inner = peer('inner', { apiPort: 6443, localAddress: '10.0.0.1', network: 'first' });
  const [near, home] = [peer('near', { localAddress: '10.0.0.2', network: 'first' }), peer('home')];
  const peers = [inner, server('outer'), near, home];
  expect(nextHop(near, home, peers, ['inner', 'outer'])).toBe('outer');
  expect(nextHop(near, home, peers, ['inner'])).toBeUndefined();
});
