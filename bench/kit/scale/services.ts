/** Services whose endpoints the benchmark writes itself, because simulated Pods have no addresses. */
import { EndpointSlice, Service } from '../../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../../api/kinds/services/service-labels.ts';
import type { Client } from '../../../client/client.ts';

/** Every agent holds all Services and receives each change, and the agents share the benchmark's cores. */
export const services = { count: 20, endpoints: 3, changeEveryMs: 10_000 };

const keyOf = (index: number) => ({ namespace: 'default', name: `service-${index % services.count}` });
const endpointsOf = (round: number): EndpointSlice['endpoints'] =>
  Array.from({ length: services.endpoints }, (_, at) => ({
    addresses: [`10.64.${round % 256}.${at + 1}`],
    conditions: { ready: true },
  }));

export async function createServices(client: Client): Promise<void> {
  for (let index = 0; index < services.count; index++) {
    const [key, ports] = [keyOf(index), [{ port: 80 }]];
    await client.create(Service, { metadata: key, spec: { ports } });
    const metadata = { ...key, labels: { [serviceNameLabel]: key.name } };
    await client.create(EndpointSlice, { metadata, addressType: 'IPv4', ports, endpoints: endpointsOf(0) });
  }
}

export function changeEndpoints(client: Client, round: number): Promise<unknown> {
  return client.patch(EndpointSlice, keyOf(round), {
    type: 'merge',
    body: { endpoints: endpointsOf(round) },
  });
}
