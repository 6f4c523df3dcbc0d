/** Tests what `gantry why` concludes from the access log of the ingress proxy. */
import { expect, test } from 'vitest';
import { Ingress, Service, Task } from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import type { Fault } from '../../../../operations/why/methods/method.ts';
import { ObjectGraph } from '../../../../operations/why/object-graph.ts';
import { parseRequest } from '../../../../operations/why/path/proxy-log.ts';
import { trafficFindings } from '../../../../operations/why/path/traffic-faults.ts';

const nowMs = Date.parse('2027-01-04T12:00:00Z');
const prefix = 'nginx.ingress.kubernetes.io/';
const rule = 'Ingress/shop/web/0';
const objectOf = (
  { apiVersion, kind }: Pick<Task, 'apiVersion' | 'kind'>,
  name: string,
  rest: object,
  metadata = {},
) => ({
  apiVersion,
  kind,
  metadata: {
    namespace: 'shop',
    name,
    uid: name,
    creationTimestamp: timestamp(0),
    labels: { app: 'web' },
    ...metadata,
  },
  ...rest,
});
const service = objectOf(Service, 'web', { spec: { selector: { app: 'web' } } });
const tasks = ['web', 'blog', 'blog2'].map((name) =>
  objectOf(Task, name, {
    spec: { nodeName: 'n1' },
    status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] },
  }),
);

const logged = (
  status: number,
  server: string,
  { ending = '----', by = rule, host = 'shop.test' } = {},
): string[] =>
  Array(15).fill(
    `192.0.2.1 [04/Jan/2027:11:59:50.123] ${status} 3 ms 120 bytes shop:web:80/${server} ${ending} ${host} "GET /orders/7?token=x HTTP/1.1" ${by}`,
  );

/** `field` was last written `ageMs` ago. */
function faultsIn(
  log: string[],
  {
    annotation = 'none',
    field = prefix + annotation,
    ageMs = 60_000,
  }: { annotation?: string; field?: string; ageMs?: number } = {},
): Fault[] {
  const managedFields = [{ time: timestamp(nowMs - ageMs), fieldsV1: { [`f:${field}`]: {} } }];
  const spec = { rules: [{ host: 'shop.test', http: { paths: [{ path: '/api', pathType: 'Prefix' }] } }] };
  const route = objectOf(
    Ingress,
    'web',
    { spec },
    { annotations: { [prefix + annotation]: '1' }, managedFields },
  ) as unknown as Ingress;
  const graph = new ObjectGraph([route, service, ...tasks], { nowMs, kinds: [Ingress, Service, Task] });
  const context = { routes: [route], links: [{ route, target: service }], entrances: [], graph };
  const requests = log.flatMap((line) => parseRequest(line, route) ?? []);
  return trafficFindings(requests, context as never).flatMap(({ fault }) => fault ?? []);
}

test('an endpoint that fails the requests that another serves is named', () => {
  expect(faultsIn([...logged(200, 'web'), ...logged(404, 'blog')])).toMatchObject([
    {
      reason: 'EndpointsDiffer',
      origin: { name: 'blog' },
      message: expect.stringContaining('15 of 15 requests with 404'),
    },
  ]);
  expect(faultsIn([...logged(404, 'web'), ...logged(404, 'blog')])).toEqual([]);
});

test('the fault lists every endpoint that fails, so that none of them counts as a working replica', () => {
  const [fault] = faultsIn([...logged(200, 'web'), ...logged(404, 'blog'), ...logged(404, 'blog2')]);
  expect(fault?.alsoAt?.map(({ metadata }) => metadata.name)).toEqual(['blog', 'blog2']);
});

test.each([
  [503, '<NOSRV>', 'PR--', 'limit-rps'],
  [413, '<NOSRV>', 'PR--', 'proxy-body-size'],
  [504, 'web', 'sH--', 'proxy-read-timeout'],
  [403, '<NOSRV>', 'PR--', 'whitelist-source-range'],
])(
  "the proxy's own status %i leads to the annotation, until it ends",
  (status, server, ending, annotation) => {
    const log = logged(status, server, { ending });
    expect(faultsIn(log, { annotation })).toMatchObject([{ message: expect.stringContaining(annotation) }]);
    expect(faultsIn([...log, ...logged(200, 'web')], { annotation })).toEqual([]);
  },
);

test('a new allowlist is the known cause only if it rejects every client', () => {
  const [rejected, annotation] = [logged(403, '<NOSRV>'), 'whitelist-source-range'];
  expect(faultsIn(rejected, { annotation })).toMatchObject([{ certainty: 'Known' }]);
  expect(faultsIn([...rejected, logged(200, 'web')[0]!], { annotation })).toMatchObject([
    { certainty: 'Suspected' },
  ]);
});

test('an old allowlist is intended', () => {
  expect(
    faultsIn(logged(403, '<NOSRV>'), { annotation: 'whitelist-source-range', ageMs: 86_400_000 }),
  ).toEqual([]);
});

test("requests without a rule count only for the Ingress's hosts, and their paths stay private", () => {
  const [fault] = faultsIn(logged(404, '<NOSRV>', { by: '-' }), { field: 'spec' });
  expect(fault?.message).toMatch(/begins with \/orders; ingress\/web has only shop\.test\/api/);
  expect(faultsIn(logged(404, '<NOSRV>', { by: '-', host: 'other.test' }), { field: 'spec' })).toEqual([]);
  expect(faultsIn(logged(404, '<NOSRV>', { by: 'Ingress/other/web/0' }), { field: 'spec' })).toEqual([]);
});
