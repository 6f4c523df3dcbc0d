/**
 * CustomResourceDefinition (apiextensions.k8s.io/v1): user-defined resource types. Schemas are validated on
 * write (custom-schema.ts, validation-rules.ts), so every stored CRD can be served. custom-kind.ts turns a
 * CRD into the kinds that the API server serves.
 */
import { rounded } from '../../meta/exact-integers.ts';
import { defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { customResourceFinalizer, names } from '../names.ts';
import { definitionCauses, storedVersionsCauses } from './custom-definition-rules.ts';
import { type CustomResourceDefinition, definitionShape } from './custom-definition-schema.ts';
import type { CustomSchema } from './custom-schema.ts';

export type { CustomNames, CustomResourceDefinition, CustomVersion } from './custom-definition-schema.ts';

export const customResourceDefinitionKind = defineKind<CustomResourceDefinition>({
  ...names.CustomResourceDefinition,
  schema: definitionShape,
  columns: [
    nameColumn,
    textColumn('Created At', 'Time of creation.', ({ metadata }) => metadata.creationTimestamp),
  ],
  strategy: {
    applyDefaults: (definition, old) => {
      const { spec } = definition;
      for (const { schema } of spec.versions) dropEmptyKeywords(schema.openAPIV3Schema);
      const { clientConfig, conversionReviewVersions = [] } = spec.conversion?.webhook ?? {};
      if (!clientConfig && conversionReviewVersions.length === 0) delete spec.conversion?.webhook;
      spec.names.singular ??= spec.names.kind.toLowerCase();
      spec.names.listKind ??= `${spec.names.kind}List`;
      if (!old) definition.status = { storedVersions: [] };
      recordStorageVersion(definition);
    },
    validate: (definition, old) => definitionCauses(rounded(definition), old && rounded(old)),
    validateStatus: storedVersionsCauses,
    beginDeletion: ({ metadata }, old) => {
      delete metadata.deletionGracePeriodSeconds;
      // As in Kubernetes, the request that starts the deletion has no propagation policy.
      const { finalizers = [] } = old.metadata.deletionTimestamp ? metadata : old.metadata;
      metadata.finalizers = finalizers.includes(customResourceFinalizer)
        ? finalizers
        : [...finalizers, customResourceFinalizer];
    },
  },
});

/**
 * Adds the CRD's storage version to `status.storedVersions`. This happens in the same write that changes the
 * storage version. The list therefore always includes every version in which a custom resource is stored.
 */
function recordStorageVersion(definition: CustomResourceDefinition): void {
  const { spec, status } = definition;
  const storage = spec.versions.filter((version) => version.storage).map(({ name }) => name);
  if (status?.storedVersions)
    definition.status = { ...status, storedVersions: [...new Set([...status.storedVersions, ...storage])] };
}

/** Removes the empty values that typed clients send for unused schema keywords. */
function dropEmptyKeywords(schema: CustomSchema): void {
  for (const [keyword, value] of Object.entries(schema)) {
    if (isUnused(keyword, value)) delete schema[keyword];
    else if (keyword === 'properties') Object.values(value as object).forEach(dropEmptyIn);
    else if (['items', 'additionalProperties', 'not'].includes(keyword)) dropEmptyIn(value);
    else if (['allOf', 'anyOf', 'oneOf'].includes(keyword) && Array.isArray(value))
      value.forEach(dropEmptyIn);
  }
}

/** The keywords that can have a zero value: their fields are pointers in Go, or hold any JSON. */
const pointerKeywords =
  /^(?:default|example|m(?:in|ax)[A-Zi]\w+|additional\w+|items|multipleOf|not|dependencies|externalDocs|\$ref|x-kubernetes-(?:preserve.*|\w+-type))$/;

function isUnused(keyword: string, value: unknown): boolean {
  if (value === null || (keyword === 'items' && Array.isArray(value) && value.length === 0)) return true;
  const isZero = typeof value === 'object' ? Object.keys(value).length === 0 : !value;
  return isZero && !pointerKeywords.test(keyword);
}

function dropEmptyIn(schema: unknown): void {
  if (typeof schema === 'object' && schema !== null) dropEmptyKeywords(schema as CustomSchema);
}
