import { expect, test } from 'vitest';
import { countedPackets, useOfServices } from '../../../nodeagent/network/service-use.ts';

test('packets are counted only for services that can scale to zero, with TCP and UDP summed per port', () => {
  const rule = { address: '10.96.0.7', port: 53, targets: [], wakes: ['default/dns'] };
  const { wakes: _wakes, ...plain } = { ...rule, address: '10.96.0.8', protocol: 'TCP' };
  const rules = useOfServices([{ ...rule, protocol: 'TCP' }, { ...rule, protocol: 'UDP' }, plain]).slice(1);
  expect(rules).toEqual([
    'meta l4proto tcp ct original ip daddr 10.96.0.7 ct original proto-dst 53 counter',
    'meta l4proto udp ct original ip daddr 10.96.0.7 ct original proto-dst 53 counter',
  ]);
  const listed = rules.map((each, index) => `\t\t${each} packets ${3 - index * 3} bytes 9`).join('\n');
  expect([...countedPackets(listed)]).toEqual([['10.96.0.7 53', 3]]);
});
