/**
 * Recognizes CRDs for kinds that are built into Gantry, such as the Gateway API CRDs that many manifests
 * include. Creating or deleting such a CRD has no effect, but it is reported as Established for clients that
 * wait for it.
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
