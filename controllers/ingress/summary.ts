/** How an Ingress or a Gateway is, in the few words that `get` has room for. Pure. */
import type { X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { Ingress } from '../../api/kinds/resources.ts';
import {
  certificateEndAnnotation,
  problemsAnnotation,
  readyBackendsAnnotation,
} from '../../api/kinds/services/way-in-columns.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Change } from '../../client/informer.ts';
import type { Problem } from './routes.ts';

export interface Summary {
  /** Whether each has a server. The tasks are not counted: then each change of a job would be one of all that lead to it. */
  backends: Map<string, boolean>;
  certificates: X509Certificate[];
  /** Of an Ingress; Gateways and their routes have conditions. */
  problems?: readonly Problem[] | undefined;
}

export const emptySummary = (): Summary => ({ backends: new Map(), certificates: [] });

const mostProblems = 10;
const lineOf = ({ reason, message }: Problem): string =>
  `${reason}: ${message.replaceAll('\n', ' ').slice(0, 500)}`;

/** For a merge patch: those that are not yet as the summary says. */
export function changedAnnotations(
  { metadata: { annotations = {} } }: KubeObject,
  { backends, certificates, problems = [] }: Summary,
): Record<string, string | null> {
  const days = certificates.map(({ validTo }) => new Date(validTo).toJSON()?.slice(0, 10));
  const wanted = {
    [readyBackendsAnnotation]: `${[...backends.values()].filter(Boolean).length}/${backends.size}`,
    [certificateEndAnnotation]: days.sort()[0] ?? null,
    [problemsAnnotation]: problems.slice(0, mostProblems).map(lineOf).join('\n') || null,
  };
  return Object.fromEntries(
    Object.entries(wanted).filter(([name, text]) => (annotations[name] ?? null) !== text),
  );
}

/** Whether nothing has changed of an Ingress but what its controller says of it. */
export function isOnlyReport(change: Change<KubeObject>): boolean {
  if (change.type !== 'updated' || change.object.kind !== Ingress.kind) return false;
  return isDeepStrictEqual(wishOf(change.old as Ingress), wishOf(change.object as Ingress));
}

const reports = [readyBackendsAnnotation, certificateEndAnnotation, problemsAnnotation];

function wishOf({ metadata: { uid, deletionTimestamp, annotations = {} }, spec }: Ingress): unknown {
  return [
    uid,
    deletionTimestamp,
    spec,
    Object.entries(annotations).filter(([name]) => !reports.includes(name)),
  ];
}
