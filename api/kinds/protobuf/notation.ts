/**
 * The notation of messages: which field has which number (in Kubernetes' protobuf), name and type. Kinds of which little more
 * is to be said have their schema from it (message-shape.ts), and the API server reads bodies by it
 * (api/server/protobuf).
 *
 * A field is its number, its name in JSON and its type; without a type it is text. `[]` is a list and `{}` a map of the
 * type, `[name]` a list whose items are told apart by their names, `A|B` one of these words. `!` is for what must be there, and
 * `=` gives what counts otherwise. `...` is a message whose fields stand among those around it, and `-` a field that is
 * passed over. `?` is for what Go writes as 0 or false where nothing was said: so it is read as nothing.
 */

export const scalarTypes = [
  'text',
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
  /** A ScalarType or the name of a message. */
  type: string;
  /** `inlined`: its fields stand among those around it; `ignored`: it is passed over. */
  form: 'one' | 'list' | 'map' | 'inlined' | 'ignored';
  /** Go writes 0 or false where nothing was said. */
  isZeroUnset: boolean;
  isRequired: boolean;
  /** What counts where nothing is said. */
  given?: string;
  /** The only ones that are taken. */
  words?: string[];
  /** Of a list: the members that tell its items apart. */
  keys?: string[];
}

/** Message → field number → rule. */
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
const typeNotation = /^(?<map>\{)?(?<type>[\w|]+)\}?(?<zero>\?)?(?:\[(?<keys>[\w+]*)\])?$/;

function fieldRule(text: string): [number, FieldRule] {
  const field = fieldNotation.exec(text.trim())?.groups ?? {};
  const { map, type = 'text', zero, keys } = typeNotation.exec(field['type'] ?? 'text')?.groups ?? {};
  const { ignored, inlined, name = '', required, given } = field;
  const rule: FieldRule = {
    name,
    type: inlined ? name : type.includes('|') ? 'text' : type,
    form: ignored ? 'ignored' : inlined ? 'inlined' : keys !== undefined ? 'list' : map ? 'map' : 'one',
    isZeroUnset: zero !== undefined,
    isRequired: required !== undefined,
    ...(given === undefined ? {} : { given }),
    ...(type.includes('|') ? { words: type.split('|') } : {}),
    ...(keys ? { keys: keys.split('+') } : {}),
  };
  return [Number(field['number']), rule];
}
