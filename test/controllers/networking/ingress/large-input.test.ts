import { expect, it } from 'vitest';
import { certificateIn } from '../../../../controllers/networking/ingress/certificate.ts';
import { decideRoutes } from '../../../../controllers/networking/ingress/decide-routes.ts';
import { ingress, opaqueSecret, world } from './objects.ts';

it('an Ingress has at most 50 problems', () => {
  const rules = Object.fromEntries(
    Array.from({ length: 500 }, (_, index) => [`shop.example//${index}`, 'web']),
  );
  expect(decideRoutes(world([ingress('shop', rules)])).problems.get('default/shop')).toHaveLength(50);
});

it('a certificate chain that no client would accept is not parsed', () => {
  expect(certificateIn(opaqueSecret('tls', { 'tls.crt': 'x'.repeat(200_000), 'tls.key': 'x' }))).toEqual({
    problem: 'has a certificate chain and key of more than 160 KiB',
  });
});
