/** Ingress and IngressClass (networking.k8s.io/v1): which requests from outside go where, and who sees to it. */
import { isIP } from 'node:net';
import type { Cause } from '../../meta/api-error.ts';
import { dnsSubdomainError } from '../../meta/names.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { requiredValue } from '../causes.ts';
import { certificateStatusAnnotation } from '../certificates/certificate-names.ts';
import { names } from '../names.ts';
import { backendsCell, certificateCell, problemsCell } from '../services/way-in-columns.ts';
import { messageKind, shown } from '../stored-only/message-kind.ts';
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
  description: 'Which requests from outside go to which services.',
  columns: [
    [
      'Class',
      'Who serves it.',
      ({ metadata, spec }) => shown(spec?.ingressClassName ?? metadata.annotations?.[ingressClassAnnotation]),
    ],
    [
      'Hosts',
      'Names it is for.',
      ({ spec }) => hostsCell((spec?.rules ?? []).flatMap(({ host = '' }) => host || [])),
    ],
    [
      'Address',
      'Where it is served.',
      ({ status }) =>
        (status.loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip || hostname).join(','),
    ],
    ['Ports', 'Where it listens.', ({ spec }) => (spec?.tls?.length ? '80, 443' : '80')],
    [
      'Certificate',
      'When the first ends, or how far those are that come by themselves.',
      (ingress) =>
        ingress.metadata.annotations?.[certificateStatusAnnotation]?.split(': ')[0] ??
        certificateCell(ingress),
    ],
    ['Backends', 'How many of its services have a ready task.', backendsCell],
    ['Problems', 'What is wrong with it; `describe` says more.', problemsCell],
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
  description: 'Which controller serves the ingresses that name this class.',
  columns: [
    ['Controller', 'Who serves them.', ({ spec }) => spec?.controller],
    [
      'Parameters',
      'What it is to know.',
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
