/**
 * Splits text into YAML documents, as kubectl does. Documents are either separated by `---` or written as
 * consecutive JSON values. Each document may start with a byte order mark.
 *
 * Invariant: a returned document has no syntax errors, is nested no deeper than a fixed limit, and contains
 * only JSON values.
 */

import {
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  Lexer,
  type Node,
  parseAllDocuments,
  type Scalar,
  visit,
  type YAMLError,
  type YAMLMap,
} from 'yaml';
import { ApiError } from '../../api/meta/api-error.ts';
import { exactInteger } from '../../api/meta/exact-integers.ts';
import { isStringInYaml12, kubernetesYaml, longIntegers } from '../../api/meta/yaml-options.ts';
import { tooManyAliases, yamlValue } from '../../lib/bounded-yaml.ts';
import { messageOf } from '../../lib/errors.ts';
import { decodeText } from '../../lib/text-encoding.ts';
import { errorAt, type Place, SourceText } from './source-text.ts';

const maxBytes = 10 * 1024 * 1024;
const maxDepth = 64;

export interface SourceDocument {
  document: Document.Parsed;
  source: SourceText;
  /**
   * Whether the document has ambiguous unquoted values. For example, `no` is parsed as a boolean, but the
   * author may have meant a string.
   */
  hasAmbiguousScalars: boolean;
}

export interface ReadOptions {
  /**
   * Accepts duplicate keys as Helm does: the last value wins. Receives a warning for each, which names the template if
   * the document has Helm's `# Source:` comment.
   */
  onDuplicateKey?(warning: string): void;
}

/** Parses all documents, skipping empty ones. Throws ApiError BadRequest for the first error. */
export function readDocuments(bytes: Uint8Array, file: string, options: ReadOptions = {}): SourceDocument[] {
  if (bytes.length > maxBytes) throw new ApiError('BadRequest', `${file}: larger than ${maxBytes >> 20} MiB`);
  // Convert each bare carriage return to a newline. Files from classic Mac OS use bare carriage returns as
  // line endings.
  const whole = new SourceText(file, decoded(bytes, file).replace(/\r(?!\n)/g, '\n'));
  return partsOf(whole).flatMap((source) =>
    parsed(source).flatMap((document, index, all) => {
      const [problem] = document.errors;
      if (problem) throw errorAt(source.placeAt(problem.pos[0]), yamlMessage(problem));
      const { contents } = document;
      if (contents === null || (isScalar(contents) && contents.value === null)) return [];
      const heading = source.text.slice(all[index - 1]?.range[1] ?? 0, contents.range[0]);
      const template = /^# Source: (.+)/m.exec(heading)?.[1];
      const onDuplicate = (key: Scalar): void => {
        const place = placeOf(key, source);
        if (!options.onDuplicateKey) throw errorAt(place, 'duplicate key');
        options.onDuplicateKey(
          `${template ?? `${file}:${place.line}`}: duplicate key "${key.value}"; the last value is used`,
        );
      };
      return [{ document, source, hasAmbiguousScalars: checkTree({ document, source }, onDuplicate) }];
    }),
  );
}

function decoded(bytes: Uint8Array, file: string): string {
  try {
    return decodeText(bytes);
  } catch (error) {
    throw new ApiError('BadRequest', `${file}: ${messageOf(error)}`);
  }
}

/**
 * Splits concatenated JSON values that have no `---` between them. Any other text is returned as a single
 * piece.
 */
function partsOf(source: SourceText): SourceText[] {
  if (!/[}\]]\s*[{[]/.test(source.text)) return [source];
  const starts = [0, ...secondValues(source.text)];
  return starts.map((start, index) => source.part(start, starts[index + 1]));
}

const [documentStart, scalarStart, flowError] = ['\u0002', '\u001f', '\u0018'];

/**
 * Finds concatenated JSON values. Yields the offset of each top-level object or array that directly follows
 * another top-level object or array.
 */
function* secondValues(text: string): Generator<number> {
  let at = 0;
  let depth = 0;
  let document: 'empty' | 'in brackets' | 'closed' | 'other' = 'empty';
  let isScalarText = false;
  for (const lexeme of new Lexer().lex(text)) {
    if (lexeme === documentStart || (!isScalarText && lexeme === '---')) document = 'empty';
    else if (lexeme === flowError) depth = 0;
    else if (!isScalarText && (lexeme === '{' || lexeme === '[')) {
      if (document === 'closed' && depth === 0) yield at;
      if (document !== 'other') document = 'in brackets';
      depth++;
    } else if (!isScalarText && (lexeme === '}' || lexeme === ']')) {
      if (--depth === 0 && document === 'in brackets') document = 'closed';
    } else if (document === 'empty' && !/^[\s#]/.test(lexeme)) document = 'other';
    isScalarText = lexeme === scalarStart;
    if (lexeme !== documentStart && lexeme !== flowError && lexeme !== scalarStart) at += lexeme.length;
  }
}

function parsed({ text, file }: SourceText): Document.Parsed[] {
  try {
    // Concatenating files can leave a byte order mark in the middle of the text. Replace it with a newline
    // instead of deleting it. Error messages locate a problem by its character offset, so the text must keep
    // its length.
    const documents = parseAllDocuments(text.replace(/^\uFEFF/gm, '\n'), {
      ...kubernetesYaml,
      // Disable the YAML parser's duplicate key check, which takes quadratic time. `duplicateKeys` checks
      // for duplicates instead.
      uniqueKeys: false,
      prettyErrors: false,
      logLevel: 'silent',
    });
    return Array.isArray(documents) ? documents : [];
  } catch (error) {
    // The YAML parser is recursive, so a document with thousands of nested brackets causes a stack overflow.
    if (error instanceof RangeError) throw new ApiError('BadRequest', `${file}: nested too deeply`);
    throw error;
  }
}

function yamlMessage({ code, message }: YAMLError): string {
  if (code === 'MULTILINE_IMPLICIT_KEY') return 'expected KEY: VALUE';
  if (code === 'BLOCK_AS_IMPLICIT_KEY')
    return 'a value cannot contain ": " unless the whole value is in quotes; otherwise, check the indentation of the next line';
  if (code === 'RESOURCE_EXHAUSTION') return 'nested too deeply';
  if (code === 'NON_STRING_KEY') return 'a key must be a string';
  return message;
}

/**
 * Throws if a YAML document has non-scalar keys, undefined aliases, non-finite numbers or too
 * much nesting. The checks run on the syntax tree, so that errors can give a position in the file.
 *
 * Returns true if the document has an unquoted value such as `no`, which YAML parses as a boolean. The caller
 * then knows to convert such values back to text in fields that expect a string.
 */
function checkTree(
  { document, source }: Pick<SourceDocument, 'document' | 'source'>,
  onDuplicate: (key: Scalar) => void,
): boolean {
  let hasAmbiguousScalars = false;
  visit(document, {
    Node: (_key, node, path) => {
      if (path.length > 2 * maxDepth) throw errorAt(placeOf(node, source), 'nested too deeply');
      if (isMap(node)) for (const key of duplicateKeys(node)) onDuplicate(key);
    },
    Pair: (_key, { key }) => {
      if (isNode(key) && !isScalar(key) && !isAlias(key))
        throw errorAt(placeOf(key, source), 'a YAML mapping key must be a string');
    },
    Alias: (_key, node) => {
      if (!node.resolve(document))
        throw errorAt(placeOf(node, source), `anchor &${node.source} is not defined before this alias`);
    },
    Scalar: (_key, node) => {
      if (typeof node.value === 'number' && !Number.isFinite(node.value))
        throw errorAt(placeOf(node, source), 'is not a finite number');
      hasAmbiguousScalars ||= typeof node.value !== 'string' && isStringInYaml12(node.source ?? '');
    },
  });
  return hasAmbiguousScalars;
}

function* duplicateKeys({ items }: YAMLMap): Generator<Scalar> {
  const known = new Set<unknown>();
  for (const { key } of items) {
    if (!isScalar(key) || key.value === '<<') continue;
    if (known.has(key.value)) yield key;
    known.add(key.value);
  }
}

/** Converts a document to a plain JSON value, without aliases, dates or cycles. */
export function plainValue({ document, source }: Pick<SourceDocument, 'document' | 'source'>): unknown {
  visit(document, {
    Scalar: (_key, node) => {
      const { value, source: digits = '' } = node;
      if (typeof value === 'number' && longIntegers.test?.test(digits))
        node.value = exactInteger(BigInt(digits));
    },
  });
  try {
    // A YAML alias (`*name`) makes two fields share one object. Serializing to JSON and parsing again gives
    // each field its own copy.
    return JSON.parse(JSON.stringify(yamlValue(document)));
  } catch (error) {
    const place = document.contents ? placeOf(document.contents, source) : source.placeAt(0);
    throw errorAt(place, error instanceof ReferenceError ? tooManyAliases : messageOf(error));
  }
}

export function placeOf(node: Node, source: SourceText): Place {
  return source.placeAt(node.range?.[0] ?? 0);
}
