/**
 * Limits the parts of an object that shared processes evaluate again for every node, task or queued job:
 * selector requirements and resource names (docs/security/tenant-limits.md).
 *
 * Invariant: an update that does not raise a count is admitted.
 */
import { isJsonObject } from '../../../lib/json.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { names } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { kindId } from '../objects/keys.ts';
import { invalidError } from '../schema/field-errors.ts';

interface Limit {
  what: string;
  max: number;
  /** Creates a counter for one object. The counter is called for each field, and returns how much that field counts. */
  counter(kind: string): (field: string, value: object) => number;
}

const requirementFields = new Set(['matchLabels', 'matchExpressions', 'matchFields', 'nodeSelector']);
const resourceFields = new Set(['requests', 'limits', 'overhead']);
/** These fields hold arbitrary data, which is not counted: a workflow's values, and the schema in a CRD. */
const dataFields = new Set(['arguments', 'default', 'openAPIV3Schema']);

const limits: readonly Limit[] = [
  {
    what: 'selector requirements',
    max: 1000,
    counter: () => (field, value) => (requirementFields.has(field) ? Object.keys(value).length : 0),
  },
  {
    what: 'different resource names',
    max: 100,
    counter(kind) {
      const seen = new Set<string>();
      return (field, value) => {
        const isAmounts =
          resourceFields.has(field) || (field === 'resources' && kind === kindId(names.Reservation));
        const before = seen.size;
        if (isAmounts && isJsonObject(value)) for (const name of Object.keys(value)) seen.add(name);
        return seen.size - before;
      };
    },
  },
];

/** Throws ApiError Invalid, with the field at which a count exceeds its limit. */
export function admitComplexity(kind: AnyKind, object: AnyObject, old?: AnyObject): void {
  const id = kindId(kind);
  // Skip custom resources, because no shared process evaluates their contents.
  if (kind.storageVersion !== undefined) return;
  for (const { what, max, counter } of limits) {
    const excess = excessIn(object.spec, { counter: () => counter(id), max });
    if (!excess) continue;
    const stored = excessIn(old?.spec, { counter: () => counter(id), max });
    if (stored && excess.count <= stored.count) continue;
    const message = `Too many: the object has ${excess.count} ${what}, and may have at most ${max}`;
    throw invalidError(kind, object.metadata.name, [{ field: excess.field, message }]);
  }
}

interface Excess {
  /** The field at which the count passed the limit. */
  field: string;
  count: number;
}

/** Returns the highest count above `max` in a spec, if any. Each step of a workflow is counted on its own. */
function excessIn(
  spec: unknown,
  { counter, max }: { counter: () => ReturnType<Limit['counter']>; max: number },
): Excess | undefined {
  const tallies: Excess[] = [];
  const count = (root: unknown, rootPath: string): void => {
    const [countOf, tally] = [counter(), { field: '', count: 0 }];
    const visit = (value: unknown, path: string): void => {
      if (typeof value !== 'object' || value === null) return;
      const isList = Array.isArray(value);
      for (const [name, member] of Object.entries(value)) {
        if (typeof member !== 'object' || member === null || dataFields.has(name)) continue;
        const field = isList ? `${path}[${name}]` : `${path}.${name}`;
        tally.count += countOf(name, member);
        if (tally.count > max) tally.field ||= field;
        (isList && path.endsWith('.steps') ? count : visit)(member, field);
      }
    };
    visit(root, rootPath);
    if (tally.count > max) tallies.push(tally);
  };
  count(spec, 'spec');
  return tallies.sort((left, right) => right.count - left.count)[0];
}
