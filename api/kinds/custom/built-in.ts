/**
 * Recognizes a CRD that defines a kind already built into Gantry. For example, many manifests include the
 * Gateway API CRDs. Creating or deleting such a CRD has no effect. The CRD still gets the Established
 * condition, because some clients wait for that condition.
 */
import { type KindNames, names } from '../names.ts';
import type { CustomResourceDefinition } from './custom-definition-schema.ts';

const all: readonly KindNames[] = Object.values(names);

export function isBuiltIn({ spec }: Pick<CustomResourceDefinition, 'spec'>): boolean {
  return all.some(
    ({ group, plural, kind }) =>
      group === spec.group && plural === spec.names.plural && kind === spec.names.kind,
  );
}
