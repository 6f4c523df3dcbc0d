/** How an Ingress or a Gateway is, in the few words that `get` has room for. Pure. */
import type { X509Certificate } from 'node:crypto';
import {
  certificateEndAnnotation,
  readyBackendsAnnotation,
} from '../../api/kinds/services/way-in-columns.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';

export interface Summary {
  /** Whether each has a server. The tasks are not counted: then each change of a job would be one of all that lead to it. */
  backends: Map<string, boolean>;
  certificates: X509Certificate[];
}

export const emptySummary = (): Summary => ({ backends: new Map(), certificates: [] });

/** For a merge patch: those that are not yet as the summary says. */
export function changedAnnotations(
  { metadata: { annotations = {} } }: KubeObject,
  { backends, certificates }: Summary,
): Record<string, string | null> {
  const days = certificates.map(({ validTo }) => new Date(validTo).toJSON()?.slice(0, 10));
  const wanted = {
    [readyBackendsAnnotation]: `${[...backends.values()].filter(Boolean).length}/${backends.size}`,
    [certificateEndAnnotation]: days.sort()[0] ?? null,
  };
  return Object.fromEntries(
    Object.entries(wanted).filter(([name, text]) => (annotations[name] ?? null) !== text),
  );
}
