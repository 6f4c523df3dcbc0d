/** How far the certificates of an Ingress are, in its annotation: in short for `kubectl get`, then in full for `describe`. */
import { certificateStatusAnnotation } from '../../api/kinds/certificates/certificate-names.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import type { Asker } from './wanted-certificate.ts';

export interface Standing {
  /** `until 2027-03-24`, `waiting`, `failed`. */
  short: string;
  message: string;
}

export const dayOf = (ms: number): string => timestamp(ms).slice(0, 10);

/** While a certificate is good, its end is what people want to know; what is wrong stands behind it. */
export function standingOf(
  state: 'waiting' | 'failed',
  message: string,
  { untilMs, nowMs }: { untilMs?: number | undefined; nowMs: number },
): Standing {
  const isGood = untilMs !== undefined && untilMs > nowMs;
  return {
    short: isGood ? `until ${dayOf(untilMs)}` : state,
    message: isGood ? `not renewed: ${message}` : message,
  };
}

/** The worst comes first, as a column has room for no more; then what ends first. */
export function textOf(standings: readonly Standing[]): string {
  const rank = ({ short }: Standing): string => ({ failed: '0', waiting: '1' })[short] ?? short;
  const sorted = [...standings].sort((left, right) => (rank(left) < rank(right) ? -1 : 1));
  return `${sorted[0]?.short}: ${sorted.map(({ message }) => message).join('; ')}`;
}

/** `text` undefined: nothing is said any more. */
export async function writeStanding(
  { resource, object }: Asker,
  text: string | undefined,
  { client }: Pick<ReconcileContext, 'client'>,
): Promise<void> {
  const { namespace, name, annotations } = object.metadata;
  if (annotations?.[certificateStatusAnnotation] === text) return;
  const body = { metadata: { annotations: { [certificateStatusAnnotation]: text ?? null } } };
  await ignoringChanges(() => client.patch(resource, { namespace, name }, { type: 'merge', body }));
}
