import { expect, test } from 'vitest';
import type { EndpointSlice, Service } from '../../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../../api/kinds/services/service-labels.ts';
import { withConnectedServices } from '../../../nodeagent/stats/connected-services.ts';

const namespace = 'shop';
const service = (name: string, clusterIP: string) =>
  ({ metadata: { namespace, name }, spec: { clusterIP } }) as Service;
const slice = {
  metadata: { namespace, name: 'db-1', labels: { [serviceNameLabel]: 'db' } } as EndpointSlice['metadata'],
} as EndpointSlice;
const names = {
  service: (_namespace: string, name: string) => service(name, 'None'),
  serviceAt: (address: string) =>
    address.startsWith('10.96.') ? service(`at-${address}`, address) : undefined,
  slicesAt: (address: string) => (address === '10.64.0.2' ? [slice] : []),
};

test("a task's address stands for its headless Service, which stays listed when connections change", () => {
  const ends = ['10.64.0.2', '192.0.2.1'].map((address) => ({ address, port: 5432 }));
  const known = withConnectedServices(undefined, ends, names);
  expect(known).toEqual([{ namespace, name: 'db', port: 5432 }]);
  for (const later of [[], ends]) expect(withConnectedServices(known, later, names)).toEqual(known);
});

test('the list is unset without connections, and has at most 16 Services', () => {
  expect(withConnectedServices(undefined, [], names)).toBeUndefined();
  const ends = Array.from({ length: 50 }, (_, at) => ({ address: `10.96.0.${at}`, port: 80 }));
  expect(withConnectedServices(undefined, ends, names)).toHaveLength(16);
});
