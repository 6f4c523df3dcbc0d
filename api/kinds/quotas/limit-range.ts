/**
 * LimitRange (core/v1): resource constraints for the containers, pods and PersistentVolumeClaims of a
 * namespace, and defaults for containers. A LimitRange does not affect objects that existed before it was
 * created (api/server/admission/limit-ranges.ts).
 */
import type { Cause } from '../../meta/api-error.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { parseQuantity, type ResourceList } from '../../meta/quantity.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { kindShape } from '../protobuf/message-schema.ts';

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
  description,
  schema: kindShape(names.LimitRange, description),
  statusSubresource: false,
  columns: [nameColumn, { ...ageColumn, name: 'Created At' }],
  strategy: {
    applyDefaults: ({ spec }) => {
      for (const item of spec?.limits ?? []) if (item.type === 'Container') fillContainerItem(item);
    },
    validate: ({ spec }) =>
      (spec?.limits ?? []).flatMap((item, index) => itemCauses(item, `spec.limits[${index}]`)),
  },
});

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

function itemCauses(item: LimitRangeItem, path: string): Cause[] {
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
