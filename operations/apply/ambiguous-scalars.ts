/**
 * Resolves ambiguous unquoted YAML scalars, such as `no`, `on` or `1_000`. The type of the field decides: in
 * a string field, the scalar stays a string. If the field's type is unknown, the scalar is parsed as kubectl
 * would parse it.
 */
import { isStringInYaml12 } from '../../api/meta/yaml-options.ts';

/**
 * The type of a field in a manifest. The `of` method returns the type of a nested value: an object's field, a
 * map's value or a list's item.
 */
export interface FieldType {
  isText: boolean;
  of(name: string): FieldType | undefined;
}

type Written = (path: readonly string[]) => string | undefined;

/**
 * Returns a copy of the value in which string fields hold strings. YAML may have parsed an unquoted scalar,
 * such as `no`, as a boolean or a number. In a string field, such a scalar is replaced by its source text.
 */
export function withStringScalars<T>(value: T, type: FieldType, written: Written): T {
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
  return word !== undefined && isStringInYaml12(word) ? word : value;
}

const text: FieldType = { isText: true, of: () => undefined };
const texts: FieldType = { isText: false, of: () => text };

/**
 * Declares which `metadata` fields hold strings: the name, generateName, namespace, labels and annotations.
 * These fields are the same for every kind.
 */
export const metadataFields: FieldType = fields({
  metadata: fields({ name: text, generateName: text, namespace: text, labels: texts, annotations: texts }),
});

function fields(known: Record<string, FieldType>): FieldType {
  return { isText: false, of: (name) => (Object.hasOwn(known, name) ? known[name] : undefined) };
}
