/** Gives components the kinds that the cluster serves. */
import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { Kind, ObjectReference } from '../../protocol/kinds.ts';

export const KindsContext = createContext<readonly Kind[]>([]);

export function useKinds(): readonly Kind[] {
  return useContext(KindsContext);
}

/** Finds a reference's kind. Without an apiVersion, Gantry's and the core kinds win, as on the command line. */
export function kindOf(kinds: readonly Kind[], { apiVersion, kind }: ObjectReference): Kind | undefined {
  const named = kinds.filter((one) => one.kind === kind);
  if (!apiVersion) return named.find(({ type }) => !type.includes('.')) ?? named[0];
  const group = apiVersion.includes('/') ? apiVersion.split('/')[0] : '';
  return named.find((one) => one.group === group);
}

/** Returns the kind's plural in CamelCase, such as `NetworkPolicies`. */
export function pluralTitle({ type, kind }: Kind): string {
  return [...type.split('.')[0]!]
    .map((letter, at) => (kind[at]?.toLowerCase() === letter ? kind[at] : letter))
    .join('');
}
