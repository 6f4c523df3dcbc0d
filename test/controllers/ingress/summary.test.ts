/** What `get` shows of Ingresses and Gateways. */
import { expect, it } from 'vitest';
import { backendsCell, certificateCell } from '../../../api/kinds/services/way-in-columns.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { decideGateway } from '../../../controllers/gateway/decide-gateway.ts';
import { decideRoutes } from '../../../controllers/ingress/decide-routes.ts';
import { changedAnnotations, emptySummary, type Summary } from '../../../controllers/ingress/summary.ts';
import { gateway, httpRoute, https, parent, ref, worldOf } from '../gateway/objects.ts';
import { ingress, secretFor, service, slice, world } from './objects.ts';

const secrets = { 'default/cert': await secretFor('shop.example') };
const until = expect.stringMatching(/^until \d{4}-\d\d-\d\d$/);
const having = (annotations: object) => ({ metadata: { name: 'shop', annotations } }) as KubeObject;

function cellsOf(summary: Summary | undefined): string[] {
  const object = having(changedAnnotations(having({}), summary!));
  expect(changedAnnotations(object, summary!)).toEqual({});
  return [backendsCell(object), certificateCell(object)];
}

it('an Ingress shows how many of its services are ready, and when a certificate of its own ends', () => {
  const rules = {
    'shop.example/': 'web',
    'shop.example/a': 'web',
    'shop.example/b': 'idle',
    'shop.example/c': 'none',
  };
  const shop = ingress('shop', rules, { tls: [{ secretName: 'cert' }] });
  const { summaries } = decideRoutes(
    world([shop], {
      secrets,
      services: {
        'default/web': [service('web'), slice({ 'web-0': '10.0.0.1' })],
        'default/idle': [service('idle')],
      },
    }),
  );
  expect(cellsOf(summaries.get('default/shop'))).toEqual(['1/3', until]);
});

it('a Gateway shows the same of the routes that it serves', () => {
  const httpRoutes = [
    httpRoute('a', [{ backendRefs: [ref('web'), ref('none')] }, { retry: {}, backendRefs: [ref('web')] }]),
    httpRoute('refused', [{ backendRefs: [ref('api')] }], parent({ sectionName: 'other' })),
  ];
  const { summary } = decideGateway(gateway([https('cert')]), worldOf({ httpRoutes, secrets }));
  expect(cellsOf(summary)).toEqual(['1/2', until]);
});

it('the end of a certificate goes with it', () => {
  const before = having({ 'gantry.dev/ready-backends': '0/0', 'gantry.dev/certificate-end': '2027-01-01' });
  expect(changedAnnotations(before, emptySummary())).toEqual({ 'gantry.dev/certificate-end': null });
});
