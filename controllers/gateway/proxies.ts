/**
 * What runs for a Gateway: a job of its own with HAProxy, and a Service by which it has an address. The job is made once and then left
 * as people want it. Pure.
 */
import { createHash } from 'node:crypto';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { ingressProxy } from '../../api/kinds/networking/ingress-names.ts';
import type { Gateway, Job, Service, Task } from '../../api/kinds/resources.ts';
import { gatewayAnnotation, gatewayLabel, gatewayProxies } from '../../api/kinds/services/gateway-proxies.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Draft } from '../../client/client.ts';
import { proxyPorts, proxyTemplate } from '../ingress/proxy-job.ts';

const { namespace } = ingressProxy;

const prefix = 'gateway-';

/** Whether it belongs to the job of a Gateway. */
export function isProxy({ metadata }: Task): boolean {
  return metadata.namespace === namespace && metadata.labels?.[jobNameLabel]?.startsWith(prefix) === true;
}

/** Also of what is left of a Gateway that is gone. */
export function identityOf(gateway: string): { name: string; namespace: string; label: string } {
  const label = createHash('sha256').update(gateway).digest('hex').slice(0, 10);
  const readable = gateway
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, 40)
    .replace(/-$/, '');
  return { name: `${prefix}${readable}-${label}`, namespace, label };
}

function metadataOf(gateway: Gateway) {
  const { name, label } = identityOf(keyOf(gateway));
  return {
    name,
    namespace,
    labels: { [gatewayLabel]: label },
    annotations: { [gatewayAnnotation]: keyOf(gateway) },
  };
}

/** `queue`: that of the Gateway's namespace, if it has one. */
export function jobFor(gateway: Gateway, queue?: string): Draft<Job> {
  return {
    metadata: metadataOf(gateway),
    spec: {
      type: 'Service',
      ...gatewayProxies,
      ...(queue === undefined ? {} : { queue }),
      template: proxyTemplate({
        ports: { metrics: proxyPorts.metrics },
        words: ['--gateway', keyOf(gateway)],
        hostNetwork: false,
        // Until the address has gone to another node.
        lingerSeconds: 5,
      }),
    },
  } as unknown as Draft<Job>;
}

/** `ports`: of its listeners, at least one. */
export function serviceFor(gateway: Gateway, ports: readonly number[]): Draft<Service> {
  const metadata = metadataOf(gateway);
  const address = wantedAddress(gateway);
  return {
    metadata,
    spec: {
      type: 'LoadBalancer',
      ipFamilyPolicy: 'PreferDualStack',
      // Tasks see who asks.
      externalTrafficPolicy: 'Local',
      selector: { [jobNameLabel]: metadata.name },
      ...(address ? { loadBalancerIP: address } : {}),
      ports: ports.map((port) => ({ name: `port-${port}`, protocol: 'TCP', port, targetPort: port })),
    },
  } as unknown as Draft<Service>;
}

export function wantedAddress({ spec }: Gateway): string | undefined {
  return spec.addresses?.find(({ value }) => value)?.value;
}
