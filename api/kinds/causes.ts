/**
 * Builds field validation errors. The messages start with the same prefixes as in Kubernetes, such as
 * `Required value` and `Forbidden`. An error for an invalid value has no prefix; its message only states the
 * rule that the value breaks.
 */
import { type Cause, causeIf } from '../meta/api-error.ts';
import { dnsSubdomainError } from '../meta/names.ts';

export const requiredValue = (field: string, rule?: string): Cause => ({
  field,
  message: rule === undefined ? 'Required value' : `Required value: ${rule}`,
  reason: 'FieldValueRequired',
});

export const forbidden = (field: string, rule: string): Cause => ({
  field,
  message: `Forbidden: ${rule}`,
  reason: 'FieldValueForbidden',
});

export const unsupported = (field: string, value: string, words: readonly string[]): Cause => ({
  field,
  message: `Unsupported value: ${JSON.stringify(value)}: supported values: ${words.map((word) => JSON.stringify(word)).join(', ')}`,
  reason: 'FieldValueNotSupported',
});

/** Checks that a CA bundle (PEM certificates) is base64-encoded. */
export function caBundleCauses(caBundle: string | undefined, path: string): Cause[] {
  const isBase64 = /^[A-Za-z0-9+/\s]*(?:={1,2}\s*)?$/.test(caBundle ?? '');
  return causeIf(path, !isBase64 && 'Invalid value: must be base64');
}

/** Checks the name by which a field refers to another object. */
export function objectNameCauses(name: string, field: string): Cause[] {
  return causeIf(field, dnsSubdomainError(name));
}
