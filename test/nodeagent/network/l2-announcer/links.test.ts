import { expect, test } from 'vitest';
import { deviceOf, linkNetworks, networksText } from '../../../../nodeagent/network/l2-announcer/links.ts';

const link = (ifname: string, flags: string[], ...addresses: string[]) => ({
  ifname,
  flags,
  addr_info: addresses.map((each) => ({ local: each.split('/')[0]!, prefixlen: Number(each.split('/')[1]) })),
});

test('an address is announced on the link whose subnet contains it', () => {
  const up = ['BROADCAST', 'UP'];
  const networks = linkNetworks([
    link('lo', ['LOOPBACK', 'UP'], '127.0.0.1/8'),
    link('eth0', up, '192.0.2.11/24', '192.0.2.200/32'),
    link('eth1', up, '10.1.7.9/20', '2001:db8::9/64', '2001:db8::200/128', 'fe80::1/64'),
    link('eth2', ['BROADCAST'], '10.2.0.1/24'),
    link('gantry-tasks', up, '10.88.1.1/24'),
    {},
  ]);
  expect(networksText(networks)).toBe('192.0.2.0/24,10.1.0.0/20,2001:db8::/64');
  expect(
    ['192.0.2.201', '10.1.15.1', '10.2.0.7', '10.88.1.9'].map((each) => deviceOf(networks, each)),
  ).toEqual(['eth0', 'eth1', undefined, undefined]);
});
