/**
 * Computes the accepted names and status of each CustomResourceDefinition (CRD). A resource or kind name can
 * be used only once per API group. In a conflict, built-in kinds have priority, then established CRDs, then
 * other CRDs in creation order. The functions are pure, so all API servers reach the same result.
 */

import { isBuiltIn } from '../../kinds/custom/built-in.ts';
import type { CustomNames, CustomResourceDefinition } from '../../kinds/custom/custom-resource-definition.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import {
  type Explanation,
  isConditionTrue,
  type NewCondition,
  withCondition,
} from '../../meta/conditions.ts';

type Status = NonNullable<CustomResourceDefinition['status']>;

export interface SeenDefinition {
  definition: CustomResourceDefinition;
  /** The store revision of the CRD's last write. */
  revision: number;
}

/** Returns the desired status of each CRD, keyed by CRD name. */
export function decideDefinitions(
  seen: readonly SeenDefinition[],
  builtin: readonly AnyKind[],
  nowMs: number,
): Map<string, Status> {
  const taken = new TakenNames(builtin);
  const statuses = new Map<string, Status>();
  for (const { definition } of [...seen].sort(byClaim)) {
    if (isBuiltIn(definition)) {
      statuses.set(definition.metadata.name, builtInStatus(definition, nowMs));
      continue;
    }
    statuses.set(definition.metadata.name, statusOf(definition, taken, nowMs));
  }
  return statuses;
}

function builtInStatus({ spec, status = {} }: CustomResourceDefinition, nowMs: number): Status {
  const message = 'the kind is built in, so this CustomResourceDefinition has no effect';
  const conditions = [
    { type: 'NamesAccepted', status: 'True', reason: 'BuiltIn', message } as const,
    { type: 'Established', status: 'True', reason: 'BuiltIn', message } as const,
  ];
  return {
    acceptedNames: spec.names,
    conditions: conditions.reduce((list, next) => withCondition(list, next, nowMs), status.conditions ?? []),
    storedVersions: spec.versions.filter(({ storage }) => storage).map(({ name }) => name),
  };
}

function byClaim(left: SeenDefinition, right: SeenDefinition): number {
  const claim = ({ definition }: SeenDefinition): number => (isEstablished(definition) ? 0 : 1);
  return claim(left) - claim(right) || left.revision - right.revision;
}

export function isEstablished({ status }: CustomResourceDefinition): boolean {
  return isConditionTrue(status?.conditions, 'Established');
}

/** Tracks the resource names (plural, singular and short) and kind names in use in each API group. */
class TakenNames {
  readonly #resources = new Set<string>();
  readonly #kinds = new Set<string>();

  constructor(builtin: readonly AnyKind[]) {
    for (const { group, plural, singular, shortNames, kind } of builtin) {
      this.take(group, { plural, singular, shortNames: [...shortNames], kind, listKind: `${kind}List` });
    }
  }

  take(group: string, { plural, singular, shortNames = [], kind, listKind }: Partial<CustomNames>): void {
    for (const name of [plural, singular, ...shortNames])
      if (name !== undefined) this.#resources.add(`${group}/${name}`);
    for (const name of [kind, listKind]) if (name !== undefined) this.#kinds.add(`${group}/${name}`);
  }

  isResource(group: string, name: string): boolean {
    return this.#resources.has(`${group}/${name}`);
  }

  isKind(group: string, name: string): boolean {
    return this.#kinds.has(`${group}/${name}`);
  }
}

function statusOf(definition: CustomResourceDefinition, taken: TakenNames, nowMs: number): Status {
  const { spec, status = {}, metadata } = definition;
  const { accepted, conflict } = acceptNames(definition, taken);
  taken.take(spec.group, accepted);
  const established = isEstablished(definition) || conflict === undefined;
  const conditions = [
    namesCondition(conflict),
    establishedCondition(established),
    ...(metadata.deletionTimestamp === undefined ? [] : [terminating]),
  ];
  const storage = spec.versions.filter((version) => version.storage).map(({ name }) => name);
  return {
    ...status,
    acceptedNames: accepted,
    conditions: conditions.reduce((list, next) => withCondition(list, next, nowMs), status.conditions ?? []),
    storedVersions: [...new Set([...(status.storedVersions ?? []), ...storage])],
  };
}

/**
 * Computes a CRD's `status.acceptedNames`. Each name in the CRD's spec is accepted unless another kind
 * already uses it. If an established CRD is changed to a name that is taken, the previously accepted name
 * stays in effect.
 */
function acceptNames(
  { spec: { group, names }, status }: CustomResourceDefinition,
  taken: TakenNames,
): { accepted: Partial<CustomNames>; conflict: Explanation | undefined } {
  const conflicts: Explanation[] = [];
  const accepted: Partial<CustomNames> = {};
  const claim = (reason: string, name: string, isTaken: boolean): boolean => {
    if (isTaken) conflicts.push({ reason, message: `${JSON.stringify(name)} is already in use` });
    return !isTaken;
  };
  const {
    plural,
    kind,
    singular = kind.toLowerCase(),
    listKind = `${kind}List`,
    shortNames = [],
    categories,
  } = names;
  if (claim('PluralConflict', plural, taken.isResource(group, plural))) accepted.plural = plural;
  if (claim('SingularConflict', singular, taken.isResource(group, singular))) accepted.singular = singular;
  const free = shortNames.filter((name) => claim('ShortNamesConflict', name, taken.isResource(group, name)));
  if (shortNames.length > 0) accepted.shortNames = free;
  if (claim('KindConflict', kind, taken.isKind(group, kind))) accepted.kind = kind;
  if (claim('ListKindConflict', listKind, taken.isKind(group, listKind))) accepted.listKind = listKind;
  if (categories) accepted.categories = categories;
  const had = isConditionTrue(status?.conditions, 'Established') ? status?.acceptedNames : {};
  return { accepted: { ...had, ...accepted }, conflict: conflicts[0] };
}

function namesCondition(conflict: Explanation | undefined): NewCondition {
  return conflict
    ? { type: 'NamesAccepted', status: 'False', ...conflict }
    : { type: 'NamesAccepted', status: 'True', reason: 'NoConflicts', message: 'no conflicts found' };
}

function establishedCondition(established: boolean): NewCondition {
  return established
    ? {
        type: 'Established',
        status: 'True',
        reason: 'InitialNamesAccepted',
        message: 'the initial names have been accepted',
      }
    : { type: 'Established', status: 'False', reason: 'NotAccepted', message: 'not all names are accepted' };
}

const terminating: NewCondition = {
  type: 'Terminating',
  status: 'True',
  reason: 'InstanceDeletionInProgress',
  message: 'the custom resources of this CustomResourceDefinition are being deleted',
};
