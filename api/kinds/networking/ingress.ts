/**
 * Ingress and IngressClass (networking.k8s.io/v1). An Ingress holds rules that route external requests to
 * Services. An IngressClass names the controller that implements those rules.
 */
import { isIP } from 'node:net';
import type { Cause } from '../../meta/api-error.ts';
import { dnsSubdomainError } from '../../meta/names.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { requiredValue } from '../causes.ts';
import { certificateStatusAnnotation } from '../certificates/certificate-names.ts';
import { names } from '../names.ts';
import { backendsCell, certificateCell, problemsCell } from '../services/ingress-columns.ts';
import { cellOrNone, messageKind } from '../stored-only/message-kind.ts';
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
  validate: ({ spec = {} }) => [
    ...(spec.defaultBackend || spec.rules?.length
      ? []
      : [{ field: 'spec', message: 'either `defaultBackend` or `rules` must be specified' }]),
    ...(spec.defaultBackend ? backendCauses(spec.defaultBackend, 'spec.defaultBackend') : []),
    ...(spec.rules ?? []).flatMap(({ host }, rule) => hostCauses(host, `spec.rules[${rule}].host`)),
    ...(spec.tls ?? []).flatMap(({ hosts = [] }, at) =>
      hosts.flatMap((host, index) => hostCauses(host, `spec.tls[${at}].hosts[${index}]`)),
    ),
    ...(spec.rules ?? []).flatMap(({ http }, rule) =>
      (http?.paths ?? []).flatMap(({ path = '', pathType, backend }, at) => {
        const field = `spec.rules[${rule}].http.paths[${at}]`;
        return [
          ...pathCauses(path, pathType, `${field}.path`),
          ...backendCauses(backend, `${field}.backend`),
        ];
      }),
    ),
  ],
});

function hostsCell(hosts: readonly string[]): string {
  const more = hosts.length > 3 ? ` + ${hosts.length - 3} more...` : '';
  return hosts.slice(0, 3).join(',') + more || '*';
}

function hostCauses(host = '', field: string): Cause[] {
  if (host === '') return [];
  const message = isIP(host)
    ? 'must be a DNS name, not an IP address'
    : dnsSubdomainError(host.replace(/^\*\./, ''));
  return message === undefined ? [] : [{ field, message }];
}

function pathCauses(path: string, type: string, field: string): Cause[] {
  if (!path.startsWith('/'))
    return path === '' && type === 'ImplementationSpecific'
      ? []
      : [{ field, message: 'must be an absolute path' }];
  const isOdd = type !== 'ImplementationSpecific' && /\/\/|\/\.\.?(?:\/|$)|%2f/i.test(path);
  return isOdd ? [{ field, message: "must not contain '//', '/./', '/../' or '%2f'" }] : [];
}

function backendCauses({ resource, service }: IngressBackend, field: string): Cause[] {
  if (resource && service) return [{ field, message: 'cannot set both resource and service backends' }];
  if (resource) return [];
  if (!service) return [requiredValue(field, 'resource or service backend is required')];
  const { name, number } = service.port ?? {};
  if (!name && !number) return [requiredValue(`${field}.service.port`, 'port name or number is required')];
  return name && number
    ? [{ field: `${field}.service.port`, message: 'cannot set both port name & port number' }]
    : [];
}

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
  validate: ({ spec }, old) =>
    old && old.spec?.controller !== spec?.controller
      ? [{ field: 'spec.controller', message: 'field is immutable' }]
      : [],
});
