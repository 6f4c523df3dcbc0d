/** Gives some Deployments a Service. The real controllers write the EndpointSlices, and every agent watches them. */
import { EndpointSlice, Service } from '../../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../../api/kinds/services/service-labels.ts';
import type { Client } from '../../../client/client.ts';
import { parallel } from '../control-plane.ts';
import { deploymentsOf } from './blocks.ts';
import { reach } from './progress.ts';

/** Spreads the Services evenly over the order of the churn, and waits for their endpoints. */
export async function createServices(
  client: Client,
  { blocks, services, podsPerNode }: Record<'blocks' | 'services' | 'podsPerNode', number>,
): Promise<void> {
  const deployments = deploymentsOf(blocks);
  await parallel(services, 8, (index) => {
    const metadata = deployments[Math.floor((index * deployments.length) / services)]!;
    return client.create(Service, {
      metadata,
      spec: { selector: { app: metadata.name }, ports: [{ port: 80 }] },
    });
  });
  await reach('ready addresses of Services', services * podsPerNode, () => readyAddresses(client));
}

export async function readyAddresses(client: Client): Promise<number> {
  const endpoints = (await serviceSlices(client)).flatMap((slice) => slice.endpoints ?? []);
  const ready = endpoints.filter(({ conditions, targetRef }) => conditions?.ready && targetRef);
  return new Set(ready.flatMap(({ addresses }) => addresses)).size;
}

export async function latestSliceVersion(client: Client): Promise<number> {
  return Math.max(...(await serviceSlices(client)).map(({ metadata }) => Number(metadata.resourceVersion)));
}

async function serviceSlices(client: Client): Promise<EndpointSlice[]> {
  return (await client.list(EndpointSlice, { labelSelector: serviceNameLabel })).items;
}
