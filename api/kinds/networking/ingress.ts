/**
 * Ingress and IngressClass (networking.k8s.io/v1). An Ingress holds rules that route external requests to
 * Services. An IngressClass names the controller that implements those rules.
 */

import { isIP } from 'node:net';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { certificateStatusAnnotation } from '../certificates/certificate-names.ts';
import { changedFields, type Rule, rules } from '../field-rules.ts';
import { names } from '../names.ts';
import type { MessageFields } from '../protobuf/message-fields.ts';
import { backendsCell, certificateCell, problemsCell } from '../services/ingress-columns.ts';
import { cellOrNone, messageKind } from '../stored-only/message-kind.ts';
import {
  between,
  dnsLabel,
  dnsSubdomain,
  domainPrefixedPath,
  hostName,
  ipAddress,
  maxLength,
  portName,
  typedReference,
} from '../value-rules.ts';
import { ingressClassAnnotation } from './ingress-names.ts';

export interface IngressBackend {
  resource?: { kind: string; name: string };
  service?: { name: string; port?: { name?: string; number?: number } };
}

export interface Ingress extends KubeObject {
  spec?: {
    ingressClassName?: string;
    defaultBackend?: IngressBackend;
    tls?: { hosts?: string[]; secretName?: string }[];
    rules?: {
      host?: string;
      http?: { paths: { path?: string; pathType: string; backend: IngressBackend }[] };
    }[];
  };
  status: { loadBalancer?: { ingress?: { ip?: string; hostname?: string }[] } };
}

export const ingressKind = messageKind<Ingress>(names.Ingress, {
  description: 'An Ingress routes HTTP requests from outside the cluster to Services.',
  columns: [
    [
      'Class',
      'The IngressClass of the Ingress.',
      ({ metadata, spec }) =>
        cellOrNone(spec?.ingressClassName ?? metadata.annotations?.[ingressClassAnnotation]),
    ],
    [
      'Hosts',
      'The host names that the Ingress matches.',
      ({ spec }) => hostsCell((spec?.rules ?? []).flatMap(({ host = '' }) => host || [])),
    ],
    [
      'Address',
      'The addresses at which the Ingress is served.',
      ({ status }) =>
        (status.loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip || hostname).join(','),
    ],
    [
      'Ports',
      'The ports on which the Ingress is served.',
      ({ spec }) => (spec?.tls?.length ? '80, 443' : '80'),
    ],
    [
      'Certificate',
      'The earliest expiry date of the TLS certificates. Shows "waiting" or "failed" instead if an automatically issued certificate is not available.',
      (ingress) =>
        ingress.metadata.annotations?.[certificateStatusAnnotation]?.split(': ')[0] ??
        certificateCell(ingress),
    ],
    ['Backends', 'The number of backend Services that have a ready task.', backendsCell],
    ['Problems', 'Problems with the Ingress. Use `describe` for details.', problemsCell],
  ],
  hasStateAnnotations: true,
  validate: (ingress, old) => [...ingressCauses(ingress), ...(old ? [] : classAnnotationCauses(ingress))],
  validateStatus: (ingress) => ingressStatusCauses(ingress),
});

function hostsCell(hosts: readonly string[]): string {
  const more = hosts.length > 3 ? ` + ${hosts.length - 3} more...` : '';
  return hosts.slice(0, 3).join(',') + more || '*';
}

const hostPattern = (host: string) => dnsSubdomain(host.replace(/^\*\./, ''));

function pathProblem({ path = '', pathType }: { path?: string; pathType: string }): string | false {
  const isFree = pathType === 'ImplementationSpecific';
  if (!path.startsWith('/')) return !(isFree && path === '') && 'must be an absolute path';
  return !isFree && /\/\/|\/\.\.?(?:\/|$)|%2f/i.test(path) && "must not contain '//', '/./', '/../' or '%2f'";
}

function backendProblem({ resource, service }: IngressBackend): string | false {
  if (resource) return Boolean(service) && 'cannot set both resource and service backends';
  return !service && 'Required value: resource or service backend is required';
}

function portProblem({ port: { name, number } = {} }: NonNullable<IngressBackend['service']>) {
  if (!name && !number) return { port: 'Required value: port name or number is required' };
  return { port: Boolean(name && number) && 'cannot set both port name & port number' };
}

const backendRules: Rule<MessageFields<'IngressBackend'>> = [
  backendProblem,
  {
    resource: typedReference,
    service: [portProblem, { 'name!': dnsLabel, port: { name: portName, number: between(0, 65535) } }],
  },
];

const ingressCauses = rules<MessageFields<'Ingress'>>({
  'spec!': [
    (spec: NonNullable<Ingress['spec']>) =>
      !spec.defaultBackend && !spec.rules?.length && 'either `defaultBackend` or `rules` must be specified',
    {
      ingressClassName: dnsSubdomain,
      defaultBackend: backendRules,
      'tls[]': { 'hosts[]': hostPattern, secretName: dnsSubdomain },
      'rules[]': {
        host: (host: string) => (isIP(host) ? hostName(host) : hostPattern(host)),
        http: {
          'paths[]!': [
            (path: { pathType: string }) => ({ path: pathProblem(path) }),
            { backend: backendRules },
          ],
        },
      },
    },
  ],
});

function classAnnotationCauses({ metadata, spec }: Ingress): Cause[] {
  const [annotated, named] = [metadata.annotations?.[ingressClassAnnotation], spec?.ingressClassName];
  return causeIf(
    `metadata.annotations[${ingressClassAnnotation}]`,
    annotated !== undefined &&
      named !== undefined &&
      annotated !== named &&
      'must match spec.ingressClassName',
  );
}

const ingressStatusCauses = rules<MessageFields<'Ingress'>>({
  status: { loadBalancer: { 'ingress[]': { ip: ipAddress, hostname: hostName } } },
});

const ingressClassCauses = rules<MessageFields<'IngressClass'>>({
  'spec!': {
    'controller!': [maxLength(250), domainPrefixedPath],
    parameters: [
      typedReference,
      { namespace: dnsLabel },
      ({ scope, namespace }: { scope: string; namespace?: string }) => ({
        namespace:
          scope === 'Namespace'
            ? namespace === undefined && 'Required value: for the scope Namespace'
            : namespace !== undefined && 'Forbidden: may only be set for the scope Namespace',
      }),
    ],
  },
});

export interface IngressClass extends KubeObject {
  spec?: { controller?: string; parameters?: { apiGroup?: string; kind: string; name: string } };
}

export const ingressClassKind = messageKind<IngressClass>(names.IngressClass, {
  description: 'An IngressClass selects the controller that implements the Ingresses of the class.',
  columns: [
    ['Controller', 'The controller that implements this class.', ({ spec }) => spec?.controller],
    [
      'Parameters',
      'The object that holds controller-specific configuration for this class.',
      ({ spec: { parameters } = {} }) =>
        parameters
          ? `${parameters.kind}${parameters.apiGroup ? `.${parameters.apiGroup}` : ''}/${parameters.name}`
          : '<none>',
    ],
  ],
  validate: (ingressClass, old) => [
    ...ingressClassCauses(ingressClass),
    ...changedFields(ingressClass, old, ['spec.controller']),
  ],
});
