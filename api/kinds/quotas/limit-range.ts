/**
 * LimitRange (core/v1): resource constraints for the containers, pods and PersistentVolumeClaims of a
 * namespace, and defaults for containers. A LimitRange does not affect objects that existed before it was
 * created (api/server/admission/limit-ranges.ts).
 */

import type { Cause } from '../../meta/api-error.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { parseQuantity, type ResourceList } from '../../meta/quantity.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { rules } from '../field-rules.ts';
import { names } from '../names.ts';
import { kindShape } from '../protobuf/message-schema.ts';
import { allowsOvercommit, limitedResourceName, resourceName, roundUpToMilli } from '../resource-rules.ts';
import { among, qualifiedName, unique } from '../value-rules.ts';

export interface LimitRangeItem {
  type: string;
  max?: ResourceList;
  min?: ResourceList;
  default?: ResourceList;
  defaultRequest?: ResourceList;
  maxLimitRequestRatio?: ResourceList;
}

export interface LimitRange extends KubeObject {
  spec?: { limits: LimitRangeItem[] };
}

const description =
  'A LimitRange sets resource constraints and defaults for the containers, pods and PersistentVolumeClaims of a namespace.';

export const limitRangeKind = defineKind<LimitRange>({
  ...names.LimitRange,
  schema: kindShape(names.LimitRange, description),
  columns: [nameColumn, { ...ageColumn, name: 'Created At' }],
  strategy: {
    applyDefaults: ({ spec }) => {
      for (const item of spec?.limits ?? []) {
        for (const field of amountFields) roundUpToMilli(item[field]);
        if (item.type === 'Container') fillContainerItem(item);
      }
    },
    validate: (range) => rangeCauses(range),
  },
});

const amountFields = ['max', 'min', 'default', 'defaultRequest', 'maxLimitRequestRatio'] as const;

/**
 * Fills in missing defaults. A missing default limit is copied from `max`. A missing default request is
 * copied from the default limit, or from `min` if there is no default limit.
 */
function fillContainerItem(item: LimitRangeItem): void {
  const limit = { ...item.max, ...item.default };
  const request = { ...item.min, ...limit, ...item.defaultRequest };
  if (Object.keys(limit).length > 0) item.default = limit;
  if (Object.keys(request).length > 0) item.defaultRequest = request;
}

/**
 * The fields of a LimitRange item, from the lowest value to the highest. The value of a field must not exceed
 * the value of any field that comes later in this list.
 */
const inOrder = [
  ['min', 'min value'],
  ['defaultRequest', 'default request value'],
  ['default', 'default value'],
  ['max', 'max value'],
] as const;

function orderCauses(item: LimitRangeItem, path: string): Cause[] {
  return inOrder.flatMap(([field, name], at) =>
    inOrder.slice(at + 1).flatMap(([other, otherName]) =>
      Object.entries(item[field] ?? {}).flatMap(([resource, amount]): Cause[] => {
        const most = item[other]?.[resource];
        if (most === undefined || parseQuantity(amount).nano <= parseQuantity(most).nano) return [];
        const message = `${name} ${amount} is greater than ${otherName} ${most}`;
        return [{ field: `${path}.${field}[${resource}]`, message }];
      }),
    ),
  );
}

const amountOf = (quantity: string): number => Number(parseQuantity(quantity).nano) / 1e9;

/** Checks which resources an item may name, and the amounts that no container could comply with. */
function resourceProblems(item: LimitRangeItem): Record<string, string | false | undefined> {
  const nameProblem = ['Container', 'Pod'].includes(item.type) ? limitedResourceName : resourceName;
  const problems: Record<string, string | false | undefined> = {};
  for (const field of amountFields)
    for (const name of Object.keys(item[field] ?? {})) problems[`${field}[${name}]`] = nameProblem(name);
  for (const [name, ratio] of Object.entries(item.maxLimitRequestRatio ?? {})) {
    const [least, most] = [item.min?.[name], item.max?.[name]];
    const isUnreachable = least && most && amountOf(ratio) > amountOf(most) / amountOf(least);
    problems[`maxLimitRequestRatio[${name}]`] ||=
      amountOf(ratio) < 1
        ? 'must be at least 1'
        : isUnreachable && 'may not be greater than max divided by min';
  }
  for (const [name, request] of Object.entries(item.defaultRequest ?? {})) {
    const limit = item.default?.[name] ?? request;
    problems[`defaultRequest[${name}]`] ||=
      !allowsOvercommit(name) &&
      amountOf(limit) !== amountOf(request) &&
      `must equal the default limit, ${limit}`;
  }
  return problems;
}

function typeProblems({ type, min, max, ...item }: LimitRangeItem) {
  const refusedForPod = (amounts = {}) =>
    type === 'Pod' && Object.keys(amounts).length > 0 && 'Forbidden: may not be specified for the type Pod';
  return {
    type: type.includes('/') ? qualifiedName(type) : among('Container', 'Pod', 'PersistentVolumeClaim')(type),
    default: refusedForPod(item.default),
    defaultRequest: refusedForPod(item.defaultRequest),
    '':
      type === 'PersistentVolumeClaim' &&
      !min?.['storage'] &&
      !max?.['storage'] &&
      'Required value: must have a minimum or a maximum for storage',
  };
}

const rangeCauses = rules<LimitRange>({
  spec: { limits: unique('type'), 'limits[]': [typeProblems, resourceProblems, orderCauses] },
});
