/**
 * Encodes and decodes `metadata.managedFields`, which records field ownership in the Kubernetes format. There
 * is one entry per manager, operation and subresource; Update entries are also separated by apiVersion.
 */

import { isJsonObject } from '../../../lib/json.ts';
import type { Cause } from '../../meta/api-error.ts';
import type { ManagedFieldsEntry } from '../../meta/object-meta.ts';
import { type FieldSet, inOrder, isEmptySet, isFieldSet, noFields, unionOfAll } from './field-set.ts';

export interface Manager {
  manager: string;
  operation: 'Apply' | 'Update';
  apiVersion: string;
  subresource?: string;
}

/** A field manager and the fields that it owns. */
export interface Ownership extends Manager {
  fields: FieldSet;
  /** The time at which the manager last changed a field. */
  time?: string;
}

export function isSameManager(left: Manager, right: Manager): boolean {
  return (
    left.manager === right.manager &&
    left.operation === right.operation &&
    left.subresource === right.subresource &&
    (left.operation === 'Apply' || left.apiVersion === right.apiVersion)
  );
}

/**
 * Decodes managedFields entries. The entries must already have passed validation by `managedFieldsCauses`.
 * Entries from the store meet this requirement, because they were validated when they were written.
 */
export function decodeOwnerships(entries: readonly ManagedFieldsEntry[] = []): Ownership[] {
  return entries.map(
    ({ manager = '', operation = 'Update', apiVersion = '', subresource, time, fieldsV1 }) => ({
      manager,
      operation,
      apiVersion,
      fields: (fieldsV1 ?? noFields) as FieldSet,
      ...(time === undefined ? {} : { time }),
      ...(subresource === undefined || subresource === '' ? {} : { subresource }),
    }),
  );
}

/**
 * Encodes field owners as managedFields entries, sorted as in Kubernetes. Managers that own no fields are
 * omitted. Returns undefined if no entries remain.
 */
export function encodeOwnerships(ownerships: readonly Ownership[]): ManagedFieldsEntry[] | undefined {
  const owners = withoutAncient(ownerships.filter(({ fields }) => !isEmptySet(fields)));
  if (owners.length === 0) return undefined;
  return [...owners].sort(inListOrder).map(
    ({ manager, operation, apiVersion, time, fields, subresource }): ManagedFieldsEntry => ({
      manager,
      operation,
      apiVersion,
      ...(time === undefined ? {} : { time }),
      fieldsType: 'FieldsV1',
      fieldsV1: fields,
      ...(subresource === undefined ? {} : { subresource }),
    }),
  );
}

function inListOrder(left: Ownership, right: Ownership): number {
  return (
    compareText(left.operation, right.operation) ||
    compareText(left.time, right.time) ||
    compareText(left.manager, right.manager) ||
    compareText(left.apiVersion, right.apiVersion) ||
    compareText(left.subresource, right.subresource)
  );
}

function compareText(left = '', right = ''): number {
  if (left === right) return 0;
  return left < right ? -1 : 1;
}

/**
 * The maximum number of Update entries in managedFields, as in Kubernetes. Beyond it, the oldest entries are
 * merged into one.
 */
const maxUpdateManagers = 10;
const ancientManager = 'ancient-changes';

function withoutAncient(ownerships: readonly Ownership[]): readonly Ownership[] {
  if (ownerships.length <= maxUpdateManagers) return ownerships;
  const updates = ownerships.filter(({ operation }) => operation === 'Update').sort(inListOrder);
  const old = new Set(updates.slice(0, Math.max(0, updates.length - maxUpdateManagers + 1)));
  if (old.size < 2) return ownerships;
  const newest = [...old].at(-1)!;
  const { subresource: _subresource, ...kept } = newest;
  const ancient: Ownership = {
    ...kept,
    manager: ancientManager,
    fields: inOrder(unionOfAll([...old].map(({ fields }) => fields))),
  };
  return [...ownerships.filter((ownership) => !old.has(ownership)), ancient];
}

/**
 * Returns whether a request sets managedFields to `[{}]`, which clears the field. An empty list does not
 * clear the field, because clients that are unaware of managedFields may send an empty list.
 */
export function isReset(entries: readonly ManagedFieldsEntry[] | undefined): boolean {
  return entries?.length === 1 && Object.keys(entries[0] ?? {}).length === 0;
}

const maxManagerLength = 128;

/** Validates client-supplied managedFields entries and returns one cause per problem. */
export function managedFieldsCauses(entries: readonly unknown[]): Cause[] {
  return entries.flatMap((entry, index) =>
    entryProblems(isJsonObject(entry) ? entry : {}).map(
      ([field, message]): Cause => ({
        field: `metadata.managedFields[${index}].${field}`,
        message,
        reason: 'FieldValueInvalid',
      }),
    ),
  );
}

function entryProblems(entry: Record<string, unknown>): [field: string, message: string][] {
  const problems: [string, string][] = [];
  const {
    operation,
    fieldsType,
    fieldsV1,
    manager = '',
    apiVersion = '',
    subresource = '',
    time = '',
  } = entry;
  const texts = { manager, apiVersion, subresource, time };
  for (const [field, value] of Object.entries(texts)) {
    if (typeof value !== 'string' || value.length > maxManagerLength)
      problems.push([field, `must be a string of at most ${maxManagerLength} characters`]);
  }
  if (operation !== 'Apply' && operation !== 'Update')
    problems.push(['operation', 'must be `Apply` or `Update`']);
  if (fieldsType !== undefined && fieldsType !== 'FieldsV1')
    problems.push(['fieldsType', 'must be `FieldsV1`']);
  if (fieldsV1 !== undefined && !isFieldSet(fieldsV1))
    problems.push(['fieldsV1', 'must be a valid FieldsV1 field set']);
  return problems;
}
