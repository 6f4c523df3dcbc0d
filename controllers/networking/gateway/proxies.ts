/**
 * Builds the objects that run a Gateway: an HAProxy job, and a LoadBalancer Service that provides its
 * address. The job is created once and never updated, so operators can customize it. Pure functions.
 */
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { ingressProxy } from '../../../api/kinds/networking/ingress-names.ts';
import type { Gateway, Job, Service, Task } from '../../../api/kinds/resources.ts';
import {
  gatewayAnnotation,
  gatewayJobPrefix,
  gatewayLabel,
  gatewayProxies,
} from '../../../api/kinds/services/gateway-proxies.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { Draft } from '../../../client/client.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import { proxyPorts, proxyTemplate } from '../ingress/proxy-job.ts';

const { namespace } = ingressProxy;

/** Returns whether the task is a Gateway's proxy. */
export function isProxy({ metadata }: Task): boolean {
  return (
    metadata.namespace === namespace && metadata.labels?.[jobNameLabel]?.startsWith(gatewayJobPrefix) === true
  );
}

/**
 * Returns the name, namespace and label of the job that runs a Gateway's proxy, and of the Service in front
 * of that job. The function needs only the Gateway's `namespace/name`, so it also works after the Gateway is
 * deleted.
 */
export function gatewayProxyIdentity(gateway: string): { name: string; namespace: string; label: string } {
  const label = sha256Hex(gateway, 10);
  const readable = gateway
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, 40)
    .replace(/-$/, '');
  return { name: `${gatewayJobPrefix}${readable}-${label}`, namespace, label };
}

function metadataOf(gateway: Gateway) {
  const { name, label } = gatewayProxyIdentity(keyOf(gateway));
  return {
    name,
    namespace,
    labels: { [gatewayLabel]: label },
    annotations: { [gatewayAnnotation]: keyOf(gateway) },
  };
}

/** Returns the Gateway's proxy job. `queue` is the queue of the Gateway's namespace, if it has one. */
export function jobFor(gateway: Gateway, queue?: string): Draft<Job> {
  return {
    metadata: metadataOf(gateway),
    spec: {
      type: 'Service',
      ...gatewayProxies,
      ...(queue === undefined ? {} : { queue }),
      template: proxyTemplate({
        ports: { metrics: proxyPorts.metrics },
        sidecarArgs: ['--gateway', keyOf(gateway)],
        hostNetwork: false,
        // After termination begins, the proxy keeps serving for a few seconds, so that the load balancer
        // address can move to another node.
        lingerSeconds: 5,
      }),
    },
  };
}

/** Returns the Gateway's LoadBalancer Service. `ports` holds the listener ports, and must not be empty. */
export function serviceFor(gateway: Gateway, ports: readonly number[]): Draft<Service> {
  const metadata = metadataOf(gateway);
  const address = requestedAddress(gateway);
  return {
    metadata,
    spec: {
      type: 'LoadBalancer',
      ipFamilyPolicy: 'PreferDualStack',
      // The `Local` traffic policy preserves the client's source address.
      externalTrafficPolicy: 'Local',
      selector: { [jobNameLabel]: metadata.name },
      ...(address ? { loadBalancerIP: address } : {}),
      ports: ports.map((port) => ({ name: `port-${port}`, protocol: 'TCP', port, targetPort: port })),
    },
  };
}

export function requestedAddress({ spec }: Gateway): string | undefined {
  return spec.addresses?.find(({ value }) => value)?.value;
}
