/**
 * Extra columns that `get` shows for Ingresses and Gateways. The controllers publish the column values in
 * annotations. They cannot use status fields, because Kubernetes defines the status schemas of these kinds.
 */
import type { KubeObject } from '../../meta/object-meta.ts';

/**
 * The annotation on an Ingress or Gateway that shows how many of its backends have a ready task. A backend is
 * one port of a Service. For example, `1/2` means one of two backends.
 */
export const readyBackendsAnnotation = 'gantry.dev/ready-backends';
/** The date on which the first TLS certificate expires, such as `2027-03-24`. */
export const certificateExpiryAnnotation = 'gantry.dev/certificate-end';
/**
 * Annotation that lists the problems of an Ingress, because an Ingress status has no conditions to report
 * them in. Each line is one problem, such as `HostTaken: host shop.example: …`.
 */
export const problemsAnnotation = 'gantry.dev/problems';

export function problemsOf({ metadata }: KubeObject): string[] {
  return metadata.annotations?.[problemsAnnotation]?.split('\n') ?? [];
}

export function problemsCell(object: KubeObject): string {
  return [...new Set(problemsOf(object).map((line) => line.split(':', 1)[0]))].join(',');
}

export const backendsCell = ({ metadata }: KubeObject): string =>
  metadata.annotations?.[readyBackendsAnnotation] ?? '';

export function certificateCell({ metadata }: KubeObject): string {
  const day = metadata.annotations?.[certificateExpiryAnnotation];
  return day === undefined ? '' : `until ${day}`;
}
