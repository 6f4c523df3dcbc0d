/**
 * Encodes and decodes Mesos messages as JSON or protobuf. Both encodings decode to the same TypeScript types
 * (see messages.ts). Every decoded message is validated against the Mesos protobuf definitions.
 */
import protobuf, { type Namespace, type Reader, type Type } from 'protobufjs';
import { InputBudget, objectLimits } from '../../lib/bounded-reader.ts';
import { definitions } from './definitions.ts';
import { callLimits, mesosJson, parseMesosJson } from './json.ts';
import { operatorDefinitions } from './operator-definitions.ts';

export type MessageName =
  | 'scheduler.Call'
  | 'scheduler.Event'
  | 'executor.Call'
  | 'executor.Event'
  | 'master.Call'
  | 'master.Response'
  | 'master.Event'
  | 'FrameworkInfo'
  | 'ExecutorInfo'
  | 'TaskInfo'
  | 'TaskStatus';

export const codings = ['application/json', 'application/x-protobuf'] as const;
export type Coding = (typeof codings)[number];

/**
 * Decodes and validates a message. Throws an Error if the message is invalid. The error text is suitable for
 * sending back to the client that sent the message.
 */
export function decodeMessage(name: MessageName, coding: Coding, bytes: Buffer): unknown {
  const type = typeOf(name);
  const limits = name === 'executor.Call' ? objectLimits : callLimits;
  if (coding !== 'application/json')
    return plain(type, type.decode(countingReader(bytes, new InputBudget(limits))));
  const message = type.fromObject(parseMesosJson(bytes, limits) as Record<string, unknown>);
  const problem = typeOf(name, 'CLOSED').verify(message);
  if (problem !== null) throw new Error(problem);
  return plain(type, message);
}

/** Counts each tag, length, 32-bit integer and boolean as protobufjs reads it. */
function countingReader(bytes: Buffer, budget: InputBudget): Reader {
  const reader = protobuf.Reader.create(bytes);
  const counted =
    <T>(read: () => T) =>
    (): T => {
      budget.count(1);
      return read.call(reader);
    };
  reader.tag = counted(reader.tag);
  reader.size = counted(reader.size);
  reader.uint32 = counted(reader.uint32);
  reader.bool = counted(reader.bool);
  // protobufjs would read a packed list without these methods. The definitions have only lists of uint32.
  reader.uint32s = (items = []) => {
    const end = reader.size() + reader.pos;
    while (reader.pos < end) items.push(reader.uint32());
    if (reader.pos > end) throw new RangeError('index out of range');
    return items;
  };
  return reader;
}

export function encodeMessage(name: MessageName, coding: Coding, message: object): Buffer {
  if (coding === 'application/json') return mesosJson(message);
  const type = typeOf(name);
  return Buffer.from(type.encode(type.fromObject(message as Record<string, unknown>)).finish());
}

function plain(type: Type, message: object): unknown {
  return type.toObject(message as never, { enums: String, bytes: String, longs: Number });
}

/** protobufjs drops an unknown number of a closed enum when it reads, but verifies only the numbers of closed enums. */
const known: { OPEN?: Namespace; CLOSED?: Namespace } = {};

/**
 * Returns the protobuf type of a message. The definitions are parsed lazily, so that importing this module is
 * cheap.
 */
function typeOf(name: MessageName, enums: keyof typeof known = 'OPEN'): Type {
  known[enums] ??= readDefinitions(definitions + operatorDefinitions, enums);
  return known[enums].lookupType(plainName(name));
}

/** Selects the encoding of proto2, which Mesos uses. */
const preamble = `edition = "2023";
option features.repeated_field_encoding = EXPANDED;
option features.utf8_validation = NONE;`;

/**
 * Translates Mesos message definitions from Gantry's compact notation to .proto source. Then parses that
 * source with the protobuf library.
 */
function readDefinitions(text: string, enums: keyof typeof known): Namespace {
  const lines = text.trim().split(/\n+(?! )/);
  const source = [preamble, `option features.enum_type = ${enums};`, ...lines.map(toProtoSource)].join('\n');
  return protobuf.parse(source, { keepCase: true }).root.resolveAll();
}

function toProtoSource(line: string): string {
  const [, name = '', kind, text = ''] = /^([\w.]+)( =|:)\s*(.*)$/s.exec(line) ?? [];
  const items = text.split(/,\s+/).filter((item) => item !== '');
  const isMessage = kind === ':';
  return `${isMessage ? 'message' : 'enum'} ${plainName(name)} { ${items.map(isMessage ? field : enumValue).join(' ')} }`;
}

function field(text: string): string {
  const [, number, name, required, type = 'string', many] =
    /^(\d+) (\w+)(!)?(?: ([\w.]+)(\[\]|\{\})?)?$/.exec(text) ?? [];
  if (many === '{}') return `map<string, ${plainName(type)}> ${name} = ${number};`;
  const declaration = `${plainName(type)} ${name} = ${number}`;
  if (many) return `repeated ${declaration};`;
  return required ? `${declaration} [features.field_presence = LEGACY_REQUIRED];` : `${declaration};`;
}

function enumValue(text: string): string {
  const [number, name] = text.split(' ');
  return `${name} = ${number};`;
}

/**
 * Replaces the dots in a type name with underscores. All types are defined in one protobuf namespace, and the
 * protobuf parser would read a dot as a package separator.
 */
function plainName(name: string): string {
  return name.replaceAll('.', '_');
}
