/** Reads the notation of notation.ts in the type checker, which can then check the field names in tables of rules. */
import type { kindMessages } from './message-schema.ts';

/** The fields of a message, with its nested messages, lists and maps. Any other type is just `object`. */
export type MessageFields<Name extends string> =
  typeof kindMessages extends `${string}\n${Name}:${infer Rest}` ? FieldsOf<Before<Rest, ':'>> : object;

/** Reads a list of fields, such as `1 name+!, 2 ports Port[]`. */
export type FieldsOf<Text> = Text extends `${infer First},${infer Rest}`
  ? FieldsOf<First> & FieldsOf<Rest>
  : Text extends ` ${infer Rest}` | `\n${infer Rest}`
    ? FieldsOf<Rest>
    : Field<Before<Text, '\n'>>;

type Field<Text> = Text extends `${number} ...${infer Inlined}`
  ? MessageFields<Inlined>
  : Text extends `${number} ${infer Rest}`
    ? { [Name in Before<Before<Before<Before<Rest, ' '>, '+'>, '!'>, '='>]: Value<Rest> }
    : unknown;

type Value<Text> = Text extends `${string} {${infer Type}}`
  ? Record<string, MessageFields<Type>>
  : Text extends `${string} ${infer Type}[${string}]`
    ? MessageFields<Type>[]
    : Text extends `${string} ${infer Type}`
      ? MessageFields<Type>
      : string;

type Before<Text, End extends string> = Text extends `${infer Start}${End}${string}` ? Start : Text & string;
