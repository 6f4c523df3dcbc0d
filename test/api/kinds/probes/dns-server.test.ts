/** Tests which DNS server addresses a probe accepts. */
import { expect, test } from 'vitest';
import { parseDnsServer } from '../../../../api/kinds/probes/dns-server.ts';
import { type Probe, probeKind } from '../../../../api/kinds/probes/probe.ts';

const usual = { periodSeconds: 30, timeoutSeconds: 5, failureThreshold: 2, certificateDays: 14 };

test('a DNS server is an IP address with an optional port', () => {
  expect(parseDnsServer('10.0.0.2')).toEqual({ address: '10.0.0.2', port: 53 });
  expect(parseDnsServer('10.0.0.2:5353')).toEqual({ address: '10.0.0.2', port: 5353 });
  expect(parseDnsServer('fd12::2')).toEqual({ address: 'fd12::2', port: 53 });
  expect(parseDnsServer('[fd12::2]:5353')).toEqual({ address: 'fd12::2', port: 5353 });
  for (const text of ['', 'dns.example', '10.0.0.2:0', '10.0.0.2:70000', '[10.0.0.2]', '10.0.0.2:'])
    expect(parseDnsServer(text), text).toBeUndefined();
});

test('an invalid DNS server is rejected when the probe is created, not when it runs', () => {
  const spec = { dns: { name: 'shop.example', type: 'A', server: 'dns.example' }, ...usual };
  expect(probeKind.strategy.validate?.({ spec } as Probe, undefined)).toMatchObject([
    { field: 'spec.dns.server', message: expect.stringContaining('"dns.example" is not a valid IP address') },
  ]);
});
