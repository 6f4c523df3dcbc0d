/**
 * Decides whether a Gateway API object may reference another: the target must be in the same namespace, or a
 * ReferenceGrant in the target's namespace must allow it. Pure functions.
 */
import { names } from '../names.ts';
import type { ReferenceGrant } from './reference-grant.ts';

export interface ReferenceTarget {
  group: string;
  kind: string;
  namespace: string;
  name: string;
}

export function isReferenceAllowed(
  grants: readonly ReferenceGrant[],
  from: { kind: string; namespace: string },
  to: ReferenceTarget,
): boolean {
  if (from.namespace === to.namespace) return true;
  return grants.some(
    ({ metadata, spec }) =>
      metadata.namespace === to.namespace &&
      metadata.deletionTimestamp === undefined &&
      spec.from.some(
        ({ group, kind, namespace }) =>
          group === names.Gateway.group && kind === from.kind && namespace === from.namespace,
      ) &&
      spec.to.some(
        ({ group, kind, name }) =>
          group === to.group && kind === to.kind && (name === undefined || name === to.name),
      ),
  );
}

type Names = Pick<import('./gateway.ts').Gateway, 'metadata' | 'spec'>;

/** Returns the certificate Secrets (namespace/name) that a Gateway references and is allowed to use. */
export function certificatesNamedBy({ metadata, spec }: Names, grants: readonly ReferenceGrant[]): string[] {
  const from = { kind: names.Gateway.kind, namespace: metadata.namespace ?? '' };
  return spec.listeners.flatMap(({ tls }) =>
    (tls?.certificateRefs ?? []).flatMap(({ group, kind, name, ...reference }) => {
      const to = { group, kind, name, namespace: reference.namespace ?? from.namespace };
      const isSecret = group === '' && kind === names.Secret.kind;
      return isSecret && isReferenceAllowed(grants, from, to) ? [`${to.namespace}/${name}`] : [];
    }),
  );
}
