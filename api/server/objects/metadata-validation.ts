/**
 * Validates the ObjectMeta rules that apply to all kinds. Pure functions; the metadata must already have
 * passed schema validation.
 */
import type { AnyKind } from '../../kinds/define-kind.ts';
import { customResourceFinalizer } from '../../kinds/names.ts';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError, dnsSubdomainError, labelValueError, qualifiedNameError } from '../../meta/names.ts';
import type { AnyObject, ObjectMeta } from '../../meta/object-meta.ts';
import { isOwnKind } from './field-validation.ts';

/** Kubernetes' size limit for annotations. It also applies to labels, which normally stay far below it. */
const maxMapBytes = 256 * 1024;
/** The standard Kubernetes finalizers, which are exempt from the `domain/name` format. */
const plainFinalizers = ['kubernetes', 'orphan', 'foregroundDeletion', customResourceFinalizer];

export function validateMetadata(kind: AnyKind, object: AnyObject, old?: AnyObject): Cause[] {
  const { metadata } = object;
  return [
    ...nameCauses(kind, metadata),
    ...namespaceCauses(kind, metadata),
    ...labelCauses(metadata.labels),
    ...annotationCauses(metadata.annotations),
    ...ownerCauses(metadata),
    ...finalizerCauses(kind, metadata, old?.metadata),
  ];
}

function nameCauses(kind: AnyKind, { name, generateName }: ObjectMeta): Cause[] {
  if (!name && !generateName) {
    return [
      { field: 'metadata.name', message: 'name or generateName is required', reason: 'FieldValueRequired' },
    ];
  }
  const nameError = kind.strategy.nameError ?? dnsSubdomainError;
  const causes = name ? causeIf('metadata.name', nameError(name)) : [];
  if (!generateName || (name && isOwnKind(kind))) return causes;
  // A prefix may end in a hyphen, although a name may not. Kubernetes does not count the suffix that follows it.
  const sample = isOwnKind(kind) ? `${generateName}xxxxx` : generateName.replace(/.-$/, 'a');
  return [...causes, ...causeIf('metadata.generateName', nameError(sample))];
}

function namespaceCauses({ namespaced }: AnyKind, { namespace }: ObjectMeta): Cause[] {
  return namespaced ? causeIf('metadata.namespace', dnsLabelError(namespace ?? '')) : [];
}

function labelCauses(labels: ObjectMeta['labels'] = {}): Cause[] {
  const tooLong = sizeCauses('metadata.labels', labels);
  if (tooLong.length > 0) return tooLong;
  return Object.entries(labels).flatMap(([key, value]) => [
    ...causeIf(`metadata.labels[${key}]`, qualifiedNameError(key)),
    ...causeIf(`metadata.labels[${key}]`, labelValueError(value)),
  ]);
}

function annotationCauses(annotations: ObjectMeta['annotations'] = {}): Cause[] {
  const tooLong = sizeCauses('metadata.annotations', annotations);
  if (tooLong.length > 0) return tooLong;
  return Object.keys(annotations).flatMap((key) =>
    causeIf(`metadata.annotations[${key}]`, qualifiedNameError(key.toLowerCase())),
  );
}

/**
 * Checks the total size of a label or annotation map. If the map is too large, callers skip the validation of
 * its individual keys. This limits the work that a maliciously large object can cause.
 */
function sizeCauses(field: string, map: Record<string, string>): Cause[] {
  let bytes = 0;
  for (const [key, value] of Object.entries(map)) bytes += Buffer.byteLength(key) + Buffer.byteLength(value);
  return causeIf(
    field,
    bytes > maxMapBytes ? `Too long: may not be more than ${maxMapBytes} bytes in total` : undefined,
  );
}

function ownerCauses({ ownerReferences = [], uid }: ObjectMeta): Cause[] {
  const causes = ownerReferences.flatMap((owner, index) => {
    const field = `metadata.ownerReferences[${index}]`;
    const empty = (['apiVersion', 'kind', 'name', 'uid'] as const).filter((part) => owner[part] === '');
    return [
      ...empty.map(
        (part): Cause => ({
          field: `${field}.${part}`,
          message: 'must not be empty',
          reason: 'FieldValueRequired',
        }),
      ),
      ...causeIf(`${field}.uid`, owner.uid === uid ? 'an object cannot own itself' : undefined),
    ];
  });
  const controllers = ownerReferences.filter(({ controller }) => controller === true).length;
  const problem = controllers > 1 ? 'only one owner can have controller set to true' : undefined;
  return [...causes, ...causeIf('metadata.ownerReferences', problem)];
}

/**
 * Validates finalizers. As in Kubernetes, custom objects and the kinds that extend the API may use names without a
 * slash, such as cert-manager's `finalizer.acme.cert-manager.io`.
 */
function finalizerCauses(
  { storageVersion, categories }: AnyKind,
  { finalizers = [] }: ObjectMeta,
  old?: ObjectMeta,
): Cause[] {
  const isLenient = storageVersion !== undefined || categories.includes('api-extensions');
  const causes = finalizers.flatMap((finalizer, index) => {
    const problem =
      qualifiedNameError(finalizer) ??
      (isLenient || finalizer.includes('/') || plainFinalizers.includes(finalizer)
        ? undefined
        : 'must be a domain-qualified name, such as example.com/cleanup');
    return causeIf(`metadata.finalizers[${index}]`, problem);
  });
  const existing = new Set(old?.finalizers);
  if (old?.deletionTimestamp && finalizers.some((finalizer) => !existing.has(finalizer))) {
    causes.push({
      field: 'metadata.finalizers',
      message: 'no new finalizers can be added if the object is being deleted',
      reason: 'FieldValueForbidden',
    });
  }
  return causes;
}

function causeIf(field: string, problem: string | undefined): Cause[] {
  return problem === undefined ? [] : [{ field, message: problem }];
}
