/** Which certificates the proxies of a Gateway show to whom. */
import { expect, it } from 'vitest';
import { decideGateway } from '../../../controllers/gateway/decide-gateway.ts';
import { secretFor } from '../ingress/objects.ts';
import { gateway, https, worldOf } from './objects.ts';

it('a host is shown the certificate of its own listener, and of several there the one that is for it', async () => {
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
