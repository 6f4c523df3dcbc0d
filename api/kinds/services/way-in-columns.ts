/** What `get` shows of an Ingress or a Gateway beyond its status, whose fields are not ours: annotations that its controller writes. */
import type { KubeObject } from '../../meta/object-meta.ts';

/** `1/2`: of the ports of Services that it leads to, how many have a task that takes requests. */
export const readyBackendsAnnotation = 'gantry.dev/ready-backends';
/** `2027-03-24`: the day on which the first of its certificates ends. */
export const certificateEndAnnotation = 'gantry.dev/certificate-end';
/** Of an Ingress, whose status has no conditions: what is wrong with it, a line each: `HostTaken: host shop.example: …`. */
export const problemsAnnotation = 'gantry.dev/problems';

export function problemsCell({ metadata }: KubeObject): string {
  const lines = metadata.annotations?.[problemsAnnotation]?.split('\n') ?? [];
  return [...new Set(lines.map((line) => line.split(':', 1)[0]))].join(',');
}

export const backendsCell = ({ metadata }: KubeObject): string =>
  metadata.annotations?.[readyBackendsAnnotation] ?? '';

export function certificateCell({ metadata }: KubeObject): string {
  const day = metadata.annotations?.[certificateEndAnnotation];
  return day === undefined ? '' : `until ${day}`;
}
