/** The schema of Service and the types derived from it. Defaulting and validation are in the files beside it. */

import Type, { type Static } from 'typebox';
import { anyConditionsShape, exactlyOneOf, exactText, integer } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import {
  atomic,
  choice,
  closedObject,
  count,
  describedObject,
  flag,
  list,
  objectShape,
  oneOf,
  optional,
  protocolField,
  stringMap,
  text,
  withDefault,
} from '../shapes.ts';

const servicePortShape = describedObject('A port of the service.', {
  name: optional(
    text('The name of the port. Must be a DNS label. Required if the Service has more than one port.'),
  ),
  protocol: protocolField,
  appProtocol: optional(exactText('The application protocol of the port, such as http.')),
  port: count('The port that the Service exposes.', { minimum: 1, maximum: 65535 }),
  targetPort: optional(
    Type.Unsafe<number | string>({
      anyOf: [
        { type: 'integer', minimum: 0, maximum: 65535 },
        { type: 'string', maxLength: 15 },
      ],
      'x-kubernetes-int-or-string': true,
      description:
        'The containerPort of the tasks to forward to, by number or name. Defaults to the value of the `port` field.',
    }),
  ),
  nodePort: optional(
    count(
      'The port opened on every node for types NodePort and LoadBalancer. Allocated automatically if unset.',
      {
        maximum: 65535,
      },
    ),
  ),
});

const serviceSpecShape = describedObject('The selector, address and ports of the Service.', {
  type: withDefault(
    oneOf(['ClusterIP', 'NodePort', 'LoadBalancer', 'ExternalName'], 'How the Service is exposed.'),
    'ClusterIP',
  ),
  selector: optional(
    atomic(
      stringMap('Selects the backend tasks by label. If unset, the endpoints must be managed separately.'),
    ),
  ),
  ports: optional(
    list(servicePortShape, 'The ports that the Service exposes.', {
      mapKeys: ['port', 'protocol'],
    }),
  ),
  clusterIP: optional(
    text(
      'The virtual IP address of the Service. Allocated automatically if unset. None makes the Service headless.',
    ),
  ),
  clusterIPs: optional(
    Type.Array(Type.String(), {
      maxItems: 2,
      description: 'The virtual IP addresses of the Service, one per IP family. The first equals clusterIP.',
    }),
  ),
  ipFamilies: optional(
    Type.Array(oneOf(['IPv4', 'IPv6'], 'IP family.'), {
      maxItems: 2,
      description: 'The IP families (IPv4, IPv6) of the Service. The first entry is immutable.',
    }),
  ),
  ipFamilyPolicy: optional(
    exactlyOneOf(
      ['SingleStack', 'PreferDualStack', 'RequireDualStack'],
      'SingleStack (the default) allocates one IP family. PreferDualStack allocates both if the cluster supports them. RequireDualStack allocates both or fails.',
    ),
  ),
  sessionAffinity: withDefault(
    oneOf(['None', 'ClientIP'], 'With ClientIP, connections from the same client go to the same task.'),
    'None',
  ),
  sessionAffinityConfig: optional(
    closedObject({
      clientIP: optional(
        closedObject({
          timeoutSeconds: withDefault(
            integer('The number of seconds for which a client sticks to the same task, from 1 to 86400.'),
            10_800,
          ),
        }),
      ),
    }),
  ),
  internalTrafficPolicy: optional(
    exactlyOneOf(
      ['Cluster', 'Local'],
      "With Local, traffic from inside the cluster only goes to tasks on the client's node.",
    ),
  ),
  externalTrafficPolicy: optional(
    oneOf(
      ['Cluster', 'Local'],
      "With Local, a node forwards external traffic only to its own tasks, which preserves the client's IP address.",
    ),
  ),
  allocateLoadBalancerNodePorts: optional(
    choice('Whether to allocate node ports for a LoadBalancer Service. Defaults to true.'),
  ),
  healthCheckNodePort: optional(
    count(
      'The node port on which load balancers check whether a node has local endpoints. Only for type LoadBalancer with externalTrafficPolicy Local.',
      {
        maximum: 65535,
      },
    ),
  ),
  trafficDistribution: optional(
    exactText(
      "With PreferSameNode, the cluster IP leads to the ready endpoints on the client's node, if it has any. PreferClose and PreferSameZone are stored but ignored.",
    ),
  ),
  loadBalancerSourceRanges: optional(
    list(
      Type.String(),
      'The client CIDRs, such as 10.0.0.0/8, that may connect to the load balancer address. Node ports are not restricted.',
    ),
  ),
  externalIPs: optional(
    list(
      Type.String(),
      'Externally routed IP addresses on which nodes accept traffic for the Service. To set this field, a user needs RBAC permission for the verb "use" on services/externalips.',
    ),
  ),
  loadBalancerIP: optional(
    text("The address requested for a LoadBalancer Service, from the cluster's address pool."),
  ),
  loadBalancerClass: optional(
    exactText(
      'The load balancer implementation to use. If unset, the built-in gantry.dev/load-balancer is used.',
    ),
  ),
  publishNotReadyAddresses: optional(
    flag('Whether the DNS name of the Service also resolves to tasks that are not ready.'),
  ),
  externalName: optional(text('For type ExternalName, the DNS name that the Service is an alias for.')),
});

const serviceStatusShape = closedObject({
  loadBalancer: optional(
    closedObject({
      ingress: optional(
        list(
          closedObject({
            ip: optional(text('Address.')),
            hostname: optional(text('Name.')),
            ipMode: optional(
              exactText(
                'How traffic to the load balancer IP is delivered: with that IP as its destination (VIP), or through a proxy (Proxy).',
              ),
            ),
            ports: optional(
              list(
                closedObject({
                  port: withDefault(integer('The port number.'), 0),
                  protocol: withDefault(text('The transport protocol.'), ''),
                  error: optional(exactText('The problem with the port, as one CamelCase word.')),
                }),
                'The status of each port of the load balancer.',
              ),
            ),
          }),
          'The addresses at which the load balancer accepts connections.',
        ),
      ),
    }),
  ),
  conditions: optional(anyConditionsShape),
});

export const serviceShape = objectShape(
  names.Service,
  'A Service gives a set of tasks a stable DNS name and IP address.',
  { spec: serviceSpecShape, status: withDefault(serviceStatusShape, { loadBalancer: {} }) },
);

export type Service = Static<typeof serviceShape>;
export type ServicePort = Static<typeof servicePortShape>;
