/**
 * Parses a compact notation for Kubernetes protobuf messages. The API server uses it to decode request bodies
 * (api/server/protobuf), and simple kinds derive their schema from it (message-schema.ts).
 *
 * A field is written as its number, JSON name and type (text by default), with these markers:
 *   T[]      a list of T
 *   T[name]  a list of T whose items are keyed by `name`
 *   {T}      a map of T
 *   A|B      an enum
 *   name!    a required field
 *   name=x   a field that defaults to x
 *   ...T     a message whose fields are inlined into the parent
 *   -        an ignored field
 *   T?       0 or false means unset, because Go encodes the unset field that way
 *   text*    an empty string is a value, because the field is a pointer in Go, which leaves it out when it is unset
 */

export const scalarTypes = [
  'text',
  'texts',
  'bytes',
  'number',
  'flag',
  'time',
  'microTime',
  'quantity',
  'intOrText',
  'json',
] as const;
export type ScalarType = (typeof scalarTypes)[number];

export interface FieldRule {
  name: string;
  /** The field's type: either a ScalarType or the name of a protobuf message. */
  type: string;
  /**
   * How the protobuf field is decoded to JSON:
   * - `one`, `list`, `map`: as a single value, an array, or a map.
   * - `inlined`: the field is a nested message, and its contents go directly into the parent object.
   * - `ignored`: the field is dropped.
   */
  form: 'one' | 'list' | 'map' | 'inlined' | 'ignored';
  /**
   * Whether a value of 0 or false means that the field is unset. Go clients encode some unset fields as these
   * zero values.
   */
  isZeroUnset: boolean;
  /** Whether an empty string is a value. In other string fields, it means that the field is unset. */
  keepsEmpty: boolean;
  isRequired: boolean;
  /** The default value of the protobuf field. */
  given?: string;
  /** The allowed values of an enum. */
  words?: string[];
  /**
   * Set only if this protobuf field is a list. Names the fields that together identify an item of the list.
   */
  keys?: string[];
}

/** The parsed protobuf field definitions, keyed by message name and then by field number. */
export type MessageTable = ReadonlyMap<string, ReadonlyMap<number, FieldRule>>;

export function readMessages(notation: string): MessageTable {
  const messages = notation.trim().split(/\n+(?! )/);
  return new Map(
    messages.map((text) => {
      const [name = '', fields = ''] = text.split(':', 2);
      return [
        name,
        new Map(
          fields
            .split(',')
            .filter((field) => field.trim() !== '')
            .map(fieldRule),
        ),
      ];
    }),
  );
}

const fieldNotation =
  /^(?<number>\d+) (?:(?<ignored>-)|(?<inlined>\.{3})?(?<name>\w+)(?<required>!)?(?:=(?<given>\w+))?(?: (?<type>\S+))?)$/;
const typeNotation = /^(?<map>\{)?(?<type>[\w|]+)\}?(?<zero>\?)?(?<empty>\*)?(?:\[(?<keys>[\w+]*)\])?$/;

function fieldRule(text: string): [number, FieldRule] {
  const field = fieldNotation.exec(text.trim())?.groups ?? {};
  const { map, type = 'text', zero, empty, keys } = typeNotation.exec(field['type'] ?? 'text')?.groups ?? {};
  const { ignored, inlined, name = '', required, given } = field;
  const rule: FieldRule = {
    name,
    type: inlined ? name : type.includes('|') ? 'text' : type,
    form: ignored ? 'ignored' : inlined ? 'inlined' : keys !== undefined ? 'list' : map ? 'map' : 'one',
    isZeroUnset: zero !== undefined,
    keepsEmpty: empty !== undefined,
    isRequired: required !== undefined,
    ...(given === undefined ? {} : { given }),
    ...(type.includes('|') ? { words: type.split('|') } : {}),
    ...(keys ? { keys: keys.split('+') } : {}),
  };
  return [Number(field['number']), rule];
}
