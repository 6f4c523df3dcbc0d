/** Tests the columns that `gantry get` shows for Ingresses and Gateways. */
import { X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import { ingressHealth } from '../../../../api/kinds/health/networking.ts';
import type { Ingress } from '../../../../api/kinds/resources.ts';
import {
  backendsCell,
  certificateCell,
  problemsCell,
} from '../../../../api/kinds/services/ingress-columns.ts';
import type { KubeObject } from '../../../../api/meta/object-meta.ts';
import { createCertificateAuthority, issueCertificate } from '../../../../api/server/access/pki.ts';
import { decideGateway } from '../../../../controllers/networking/gateway/decide-gateway.ts';
import { decideRoutes } from '../../../../controllers/networking/ingress/decide-routes.ts';
import {
  changedAnnotations,
  emptySummary,
  isStatusOnlyChange,
  type Summary,
} from '../../../../controllers/networking/ingress/summary.ts';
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

it('an Ingress shows how many of its Services are ready and when its certificate expires', () => {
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

it('an Ingress shows the expiry of an issuer in its chain, if that comes first', async () => {
  const authority = await createCertificateAuthority();
  const issue = (days: number) =>
    issueCertificate(authority, { commonName: 'shop', hosts: ['shop.example'], usage: 'server', days });
  const [leaf, issuer] = await Promise.all([issue(90), issue(2)]);
  const data = { 'tls.crt': btoa(`${leaf.certPem}\n${issuer.certPem}`), 'tls.key': btoa(leaf.keyPem) };
  const shop = ingress('shop', { 'shop.example/': 'web' }, { tls: [{ secretName: 'cert' }] });
  const { summaries } = decideRoutes(
    world([shop], { secrets: { 'default/cert': { ...secrets['default/cert'], data } } }),
  );
  const lastDay = new Date(new X509Certificate(issuer.certPem).validTo).toISOString().slice(0, 10);
  expect(cellsOf(summaries.get('default/shop'))[1]).toBe(`until ${lastDay}`);
});

it('a Gateway shows the ready Services of its accepted routes and when its certificate expires', () => {
  const httpRoutes = [
    httpRoute('a', [{ backendRefs: [ref('web'), ref('none')] }, { retry: {}, backendRefs: [ref('web')] }]),
    httpRoute('refused', [{ backendRefs: [ref('api')] }], parent({ sectionName: 'other' })),
  ];
  const { summary } = decideGateway(gateway([https('cert')]), worldOf({ httpRoutes, secrets }));
  expect(cellsOf(summary)).toEqual(['1/2', until]);
});

it('an Ingress is Degraded from the second at which its certificate expires', () => {
  const validTo = 'Mar 24 10:00:00 2027 GMT';
  const certificates = [{ validTo: 'Apr 01 00:00:00 2027 GMT' }, { validTo }] as X509Certificate[];
  const shown = having(changedAnnotations(having({}), { ...emptySummary(), certificates }));
  const reasonAfter = (ms: number) =>
    ingressHealth(shown as Ingress, { nowMs: Date.parse(validTo) + ms }).reason;
  expect([reasonAfter(-1000), reasonAfter(1000)]).toEqual(['Ready', 'CertificateExpired']);
});

it('the expiry annotation is removed with the certificate', () => {
  const before = having({ 'gantry.dev/ready-backends': '0/0', 'gantry.dev/certificate-end': '2027-01-01' });
  expect(changedAnnotations(before, emptySummary())).toEqual({ 'gantry.dev/certificate-end': null });
});

it('an Ingress shows its problems until they are resolved', () => {
  const first = ingress('first', { 'shop.example/': 'web' });
  const second = ingress('second', {
    'shop.example/': 'web',
    'shop.example/a': 'none',
    'shop.example/b': 'other',
  });
  const problems = decideRoutes(world([first, second])).problems.get('default/second');
  const shown = having(changedAnnotations(having({}), { ...emptySummary(), problems }));
  expect(problemsCell(shown)).toBe('Conflict,ServiceNotFound');
  expect(shown.metadata.annotations?.['gantry.dev/problems']).toContain(
    'is already routed by the older Ingress default/first',
  );
  expect(changedAnnotations(shown, emptySummary())).toEqual({ 'gantry.dev/problems': null });
});

it('an Ingress lists the hosts that another namespace owns', () => {
  const first = ingress('first', { 'shop.example/': 'web' });
  const second = ingress('second', { 'shop.example/': 'web', 'own.example/': 'web' });
  second.metadata.namespace = 'other';
  const summary = decideRoutes(world([first, second])).summaries.get('other/second')!;
  expect(changedAnnotations(second, summary)['gantry.dev/taken-hosts']).toBe('shop.example');
});

it('the message about a taken catch-all host starts as released clients expect', () => {
  const [first, second] = [ingress('first', { '/': 'web' }), ingress('second', { '/': 'web' })];
  second.metadata.namespace = 'other';
  const { summaries, problems } = decideRoutes(world([first, second]));
  const summary = { ...summaries.get('other/second')!, problems: problems.get('other/second') };
  expect(changedAnnotations(second, summary)).toMatchObject({
    'gantry.dev/taken-hosts': '*',
    'gantry.dev/problems': expect.stringContaining('HostTaken: the catch-all host (rules without a host): '),
  });
});

it("the proxies ignore the controller's own reports on an Ingress, but no other change", () => {
  const old = { ...ingress('shop', { 'shop.example/': 'web' }), kind: 'Ingress' };
  const isReport = (metadata: object, more: object = {}): boolean =>
    isStatusOnlyChange({
      type: 'updated',
      old,
      object: { ...old, metadata: { ...old.metadata, ...metadata }, ...more },
    });
  expect(
    isReport({ annotations: { 'gantry.dev/ready-backends': '1/1' } }, { status: { loadBalancer: {} } }),
  ).toBe(true);
  expect(isReport({ annotations: { 'kubernetes.io/ingress.class': 'other' } })).toBe(false);
  expect(isReport({ deletionTimestamp: '2026-01-01T00:00:00Z' })).toBe(false);
  expect(isReport({}, { spec: {} })).toBe(false);
});
