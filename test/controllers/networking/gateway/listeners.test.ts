/** Tests which certificate a Gateway's proxies present for each host. */
import { expect, it } from 'vitest';
import { decideGateway } from '../../../../controllers/networking/gateway/decide-gateway.ts';
import { secretFor } from '../ingress/objects.ts';
import { gateway, https, worldOf } from './objects.ts';

it("a host gets its own listener's certificate, and the matching one if the listener has several", async () => {
  const [shop, other] = [await secretFor('shop.example'), await secretFor('other.example')];
  const secrets = { 'default/all': shop, 'default/shop': shop, 'default/other': other };
  const listeners = [
    https('all', { name: 'all' }),
    https('shop', { name: 'one', hostname: 'shop.example' }),
    https('', {
      name: 'wild',
      hostname: '*.example',
      tls: { certificateRefs: [{ name: 'all' }, { name: 'other' }] },
    }),
  ];
  const { certificates } = decideGateway(gateway(listeners), worldOf({ secrets })).routes;
  expect([...certificates].map(([key, { hosts }]) => `${key} ${hosts}`)).toEqual([
    'default/all *.example',
    'default/shop shop.example',
    'default/other other.example',
  ]);
});
