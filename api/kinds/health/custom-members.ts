/** Finds the custom resources among an Application's members, whose kinds only discovery knows. Pure functions. */

import type { KubeObject } from '../../meta/object-meta.ts';
import { groupKindOf, isCustomKind } from '../names.ts';
import { Application, type Resource } from '../resources.ts';
import { isKind } from './related.ts';

/** Keeps the first version of each kind, which is the preferred one. */
export function servedKindsIn<T extends Resource<KubeObject>>(discovered: readonly T[]): Map<string, T> {
  return new Map(
    discovered.toReversed().flatMap((each) => (each.namespaced ? [[groupKindOf(each), each] as const] : [])),
  );
}

/** Returns keys of `ServedKinds`. */
export function customKindsOf(object: KubeObject): string[] {
  return isKind(object, Application)
    ? (object.status?.objects ?? []).filter(isCustomKind).map(groupKindOf)
    : [];
}
