/**
 * Words without quotes that are text where a field is text, and something else where it is not: `no`, `on`, `1_000`.
 * YAML alone cannot tell, so the field's type does. Where that is not known, they are what kubectl takes them for.
 */
import { isTextElsewhere } from '../../api/meta/yaml-reading.ts';

/** The type of a field, and those of the fields in it: of an object, of a map's values, of a list's items. */
export interface FieldType {
  isText: boolean;
  of(name: string): FieldType | undefined;
}

type Written = (path: readonly string[]) => string | undefined;

/** The value again, with the words that are meant as text as they were written. */
export function withTexts<T>(value: T, type: FieldType, written: Written): T {
  return settled(value, type, { written, path: [] }) as T;
}

function settled(
  value: unknown,
  type: FieldType | undefined,
  { written, path }: { written: Written; path: readonly string[] },
): unknown {
  if (type === undefined) return value;
  const inside = (name: string, item: unknown): unknown =>
    settled(item, type.of(name), { written, path: [...path, name] });
  if (Array.isArray(value)) return value.map((item, index) => inside(String(index), item));
  if (typeof value === 'object' && value !== null)
    return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, inside(name, item)]));
  if (!type.isText || typeof value === 'string' || value === null) return value;
  const word = written(path);
  return word !== undefined && isTextElsewhere(word) ? word : value;
}

const text: FieldType = { isText: true, of: () => undefined };
const texts: FieldType = { isText: false, of: () => text };

/** The fields that all objects have. */
export const metadataFields: FieldType = fields({
  metadata: fields({ name: text, generateName: text, namespace: text, labels: texts, annotations: texts }),
});

function fields(known: Record<string, FieldType>): FieldType {
  return { isText: false, of: (name) => (Object.hasOwn(known, name) ? known[name] : undefined) };
}
