/** Reads Kubernetes' own protobuf definitions, which a kube-apiserver binary contains as gzipped descriptors. */
import { readFileSync } from 'node:fs';
import { inflateRawSync } from 'node:zlib';
import { type ReadField, readMessage } from '../../../../api/meta/protobuf-wire.ts';

export interface DescribedField {
  number: number;
  name: string;
  /** A scalar type such as `string`, or the full name of a message. For a map, the type of its values. */
  type: string;
  form: 'one' | 'list' | 'map';
}

/** The header that Go writes for gzip's best compression. */
const gzipHeader = Buffer.from('1f8b08000000000002ff', 'hex');
const scalarTypes: Record<number, string> = { 3: 'int', 5: 'int', 8: 'bool', 9: 'string', 12: 'bytes' };
const repeated = 3;

const valuesAt = (fields: ReadField[], wanted: number) =>
  fields.filter(({ number }) => number === wanted).map(({ value }) => value);
const messagesAt = (fields: ReadField[], wanted: number): ReadField[][] =>
  valuesAt(fields, wanted).map((bytes) => readMessage(bytes as Buffer));
const textAt = (fields: ReadField[], wanted: number): string => String(valuesAt(fields, wanted)[0] ?? '');

/** Returns the fields of each message, by its full name, such as `.k8s.io.api.core.v1.Pod`. */
export function readDescriptors(program: string): Map<string, DescribedField[]> {
  const messages = new Map<string, DescribedField[]>();
  for (const file of embeddedFiles(readFileSync(program)))
    for (const message of messagesAt(file, 4))
      messages.set(`.${textAt(file, 2)}.${textAt(message, 1)}`, fieldsOf(message));
  return messages;
}

function* embeddedFiles(binary: Buffer): Generator<ReadField[]> {
  for (let at = binary.indexOf(gzipHeader); at >= 0; at = binary.indexOf(gzipHeader, at + 1)) {
    try {
      // Skip the header and inflate the raw stream, because other data follows each file.
      yield readMessage(inflateRawSync(binary.subarray(at + gzipHeader.length)));
    } catch {
      // The binary also contains compressed data that is not a descriptor.
    }
  }
}

/** A map is a list of a nested message whose second field is the value. */
function fieldsOf(message: ReadField[]): DescribedField[] {
  return messagesAt(message, 2).map((field) => {
    const type = textAt(field, 6) || (scalarTypes[Number(textAt(field, 5))] ?? 'unknown');
    const entry = messagesAt(message, 3).find((nested) => type.endsWith(`.${textAt(nested, 1)}`));
    const identity = { number: Number(textAt(field, 3)), name: textAt(field, 1) };
    if (entry) return { ...identity, type: fieldsOf(entry)[1]!.type, form: 'map' };
    return { ...identity, type, form: Number(textAt(field, 4)) === repeated ? 'list' : 'one' };
  });
}
