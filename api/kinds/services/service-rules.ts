/** Validates a Service that has its defaults (service-defaults.ts), and its status. */
import { sameJson } from '../../../lib/json.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { rules } from '../field-rules.ts';
import {
  among,
  between,
  cidr,
  dnsLabel,
  dnsSubdomain,
  hostName,
  ipAddress,
  labels,
  portNumberOrName,
  qualifiedName,
  unique,
} from '../value-rules.ts';
import { validateExternalAddresses } from './external-addresses.ts';
import { validateFamilies } from './ip-families.ts';
import { sourceRangesAnnotation } from './load-balancer.ts';
import { hasHealthPort, isExternal, validateNodePorts } from './node-ports.ts';
import { hasExternalTraffic } from './service-defaults.ts';
import type { Service } from './service-schema.ts';

type Spec = Service['spec'];

/** Requires a name for each of several ports. */
export const namedPorts = (ports: readonly { name?: string }[]) =>
  Object.fromEntries(
    ports.map(({ name }, index) => [`[${index}].name`, ports.length > 1 && !name && 'Required value']),
  );

const specCauses = rules<Spec>([
  {
    ports: [namedPorts, unique('name'), unique('port', 'protocol')],
    'ports[]': { name: dnsLabel, targetPort: portNumberOrName, appProtocol: qualifiedName },
    selector: labels,
    sessionAffinityConfig: { clientIP: { timeoutSeconds: between(1, 86_400) } },
    'loadBalancerSourceRanges[]': (range: string) => cidr(range.trim()),
    loadBalancerClass: qualifiedName,
    trafficDistribution: among('PreferClose', 'PreferSameZone', 'PreferSameNode'),
  },
  typeProblems,
]);

/** Checks the fields that the Service's type requires or excludes. */
function typeProblems(spec: Spec) {
  const { type, ports = [], clusterIP, externalName = '' } = spec;
  const isAlias = type === 'ExternalName';
  const notForAlias = isAlias && 'Forbidden: may not be set for an ExternalName Service';
  const onlyForBalancer = type !== 'LoadBalancer' && 'Forbidden: may only be used when type is LoadBalancer';
  return {
    ports: ports.length === 0 && !isAlias && clusterIP !== 'None' && 'Required value',
    externalName:
      isAlias && (externalName ? dnsSubdomain(externalName.replace(/\.$/, '')) : 'Required value'),
    clusterIPs: Boolean(clusterIP ?? spec.clusterIPs) && notForAlias,
    'clusterIPs[0]':
      clusterIP === 'None' && isExternal(spec) && `may not be set to 'None' for ${type} services`,
    ipFamilies: spec.ipFamilies && notForAlias,
    ipFamilyPolicy: spec.ipFamilyPolicy && notForAlias,
    loadBalancerSourceRanges: Boolean(spec.loadBalancerSourceRanges?.length) && onlyForBalancer,
    loadBalancerClass: spec.loadBalancerClass !== undefined && onlyForBalancer,
    allocateLoadBalancerNodePorts: spec.allocateLoadBalancerNodePorts !== undefined && onlyForBalancer,
    externalTrafficPolicy:
      spec.externalTrafficPolicy &&
      !hasExternalTraffic(spec) &&
      'may only be set when type is NodePort or LoadBalancer, or with externalIPs',
    healthCheckNodePort:
      Boolean(spec.healthCheckNodePort) &&
      !hasHealthPort(spec) &&
      'may only be set when type is LoadBalancer and externalTrafficPolicy is Local',
  };
}

export function validateService(service: Service, old?: Service): Cause[] {
  const { spec } = service;
  const hasChangedClass =
    spec.type === 'LoadBalancer' &&
    old?.spec.type === spec.type &&
    old.spec.loadBalancerClass !== spec.loadBalancerClass;
  return [
    ...specCauses(spec, 'spec'),
    ...annotatedRangeCauses(service),
    ...causeIf('spec.loadBalancerClass', hasChangedClass && 'may not change once set'),
    ...validateExternalAddresses(spec, old),
    ...validateNodePorts(spec, old?.spec),
    ...(spec.type === 'ExternalName'
      ? []
      : [...addressCauses(spec, old), ...validateFamilies(spec, old?.spec)]),
  ];
}

function annotatedRangeCauses({ metadata, spec }: Service): Cause[] {
  const ranges = metadata.annotations?.[sourceRangesAnnotation]?.trim();
  if (!ranges || spec.loadBalancerSourceRanges?.length) return [];
  return causeIf(
    `metadata.annotations[${sourceRangesAnnotation}]`,
    spec.type === 'LoadBalancer'
      ? ranges
          .split(',')
          .map((range) => cidr(range.trim()))
          .find(Boolean)
      : 'may only be used when type is LoadBalancer',
  );
}

/**
 * Checks that `clusterIP` agrees with `clusterIPs`, and that an update does not change it. The API server
 * checks separately that the IP is in the Service CIDR.
 */
function addressCauses({ clusterIP, clusterIPs }: Spec, old?: Service): Cause[] {
  const [field, before] = ['spec.clusterIPs[0]', old?.spec.clusterIP];
  if (clusterIP === undefined)
    return causeIf('spec.clusterIPs', clusterIPs && 'must be empty when clusterIP is not specified');
  return [
    ...causeIf(field, clusterIPs && clusterIPs[0] !== clusterIP && 'must be the same as clusterIP'),
    ...causeIf(
      field,
      before !== undefined &&
        clusterIP !== before &&
        `Invalid value: ${JSON.stringify([clusterIP])}: may not change once set`,
    ),
  ];
}

const ingressCauses = rules<NonNullable<Service['status']['loadBalancer']>>({
  'ingress[]': [
    { ip: ipAddress, hostname: hostName, ipMode: among('VIP', 'Proxy') },
    ({ ip, ipMode }: { ip?: string; ipMode?: string }) => ({
      ipMode: !ip && ipMode !== undefined && 'Forbidden: may not be specified without ip',
    }),
  ],
});

export function validateServiceStatus(
  { spec, status: { loadBalancer = {} } }: Service,
  old: Service,
): Cause[] {
  // After a change of type, the addresses remain until their load balancer removes them.
  if (sameJson(loadBalancer, old.status.loadBalancer)) return [];
  if (spec.type === 'LoadBalancer') return ingressCauses(loadBalancer, 'status.loadBalancer');
  return causeIf(
    'status.loadBalancer.ingress',
    Boolean(loadBalancer.ingress?.length) && 'may only be used when spec.type is LoadBalancer',
    'FieldValueForbidden',
  );
}

export function serviceWarnings({ spec: { type, externalName, externalIPs } }: Service): string[] {
  if (type === 'ExternalName')
    return externalIPs?.length ? ['spec.externalIPs: has no effect when spec.type is ExternalName'] : [];
  return externalName ? ['spec.externalName: has no effect unless spec.type is ExternalName'] : [];
}
