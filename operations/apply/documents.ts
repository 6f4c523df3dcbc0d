/**
 * Text to YAML documents, as kubectl finds them in it: parted by `---`, or JSON values one after another, each with or
 * without a byte order mark.
 *
 * Invariant: a document that comes out has no error, no endless depth, and no value that JSON does not have.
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
  visit,
  type YAMLError,
  type YAMLMap,
} from 'yaml';
import { ApiError } from '../../api/meta/api-error.ts';
import { isTextElsewhere, kubernetesYaml } from '../../api/meta/yaml-reading.ts';
import { messageOf } from '../../lib/errors.ts';
import { decodeText } from '../../lib/text-encoding.ts';
import { errorAt, type Place, SourceText } from './source-text.ts';

const maxBytes = 10 * 1024 * 1024;
const maxDepth = 64;
/** Each use of an alias repeats its anchor's content: a few kilobytes could otherwise become gigabytes. */
const maxAliasCount = 100;

export interface SourceDocument {
  document: Document.Parsed;
  source: SourceText;
  /** It has words without quotes that may be meant as text. */
  hasDoubts: boolean;
}

/** Empty ones are left out. Throws ApiError BadRequest for the first thing that is wrong. */
export function readDocuments(bytes: Uint8Array, file: string): SourceDocument[] {
  if (bytes.length > maxBytes) throw new ApiError('BadRequest', `${file}: larger than ${maxBytes >> 20} MiB`);
  // Lines of old Macs end with a carriage return alone.
  const whole = new SourceText(file, decoded(bytes, file).replace(/\r(?!\n)/g, '\n'));
  return partsOf(whole).flatMap((source) =>
    parsed(source).flatMap((document) => {
      const [problem] = document.errors;
      if (problem) throw errorAt(source.placeAt(problem.pos[0]), yamlMessage(problem));
      const { contents } = document;
      if (contents === null || (isScalar(contents) && contents.value === null)) return [];
      return [{ document, source, hasDoubts: checkTree(document, source) }];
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

/** One, unless a document is in braces and more follow without a `---`. */
function partsOf(source: SourceText): SourceText[] {
  if (!/[}\]]\s*[{[]/.test(source.text)) return [source];
  const starts = [0, ...secondValues(source.text)];
  return starts.map((start, index) => source.part(start, starts[index + 1]));
}

const [documentStart, scalarStart, flowError] = ['\u0002', '\u001f', '\u0018'];

/** Where a bracket opens a value after another value that was the whole document. */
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
    // A byte order mark in the middle comes from files that were put together. As an empty line it changes no place.
    const documents = parseAllDocuments(text.replace(/^\uFEFF/gm, '\n'), {
      ...kubernetesYaml,
      // The parser would compare each key with all before it.
      uniqueKeys: false,
      prettyErrors: false,
      logLevel: 'silent',
    });
    return Array.isArray(documents) ? documents : [];
  } catch (error) {
    // The parser recurses: thousands of open brackets end in a full stack.
    if (error instanceof RangeError) throw new ApiError('BadRequest', `${file}: nested too deeply`);
    throw error;
  }
}

function yamlMessage({ code, message }: YAMLError): string {
  if (code === 'MULTILINE_IMPLICIT_KEY') return 'want KEY: VALUE';
  if (code === 'RESOURCE_EXHAUSTION') return 'nested too deeply';
  if (code === 'NON_STRING_KEY') return 'a key must be text';
  return message;
}

/** Refuses what only the tree knows the place of. Gives whether there are words that may be meant as text. */
function checkTree(document: Document.Parsed, source: SourceText): boolean {
  let hasDoubts = false;
  visit(document, {
    Node: (_key, node, path) => {
      if (path.length > 2 * maxDepth) throw errorAt(placeOf(node, source), 'nested too deeply');
      if (isMap(node)) requireUniqueKeys(node, source);
    },
    Pair: (_key, { key }) => {
      if (isNode(key) && !isScalar(key) && !isAlias(key))
        throw errorAt(placeOf(key, source), 'a key must be text');
    },
    Alias: (_key, node) => {
      if (!node.resolve(document))
        throw errorAt(placeOf(node, source), `there is no anchor &${node.source} before this`);
    },
    Scalar: (_key, node) => {
      if (typeof node.value === 'number' && !Number.isFinite(node.value))
        throw errorAt(placeOf(node, source), 'is not a finite number');
      hasDoubts ||= typeof node.value !== 'string' && isTextElsewhere(node.source ?? '');
    },
  });
  return hasDoubts;
}

function requireUniqueKeys({ items }: YAMLMap, source: SourceText): void {
  const known = new Set<unknown>();
  for (const { key } of items) {
    if (!isScalar(key) || key.value === '<<') continue;
    if (known.has(key.value)) throw errorAt(placeOf(key, source), 'this key is given twice');
    known.add(key.value);
  }
}

/** Plain JSON; no alias, date or cycle is left. */
export function plainValue({ document, source }: Pick<SourceDocument, 'document' | 'source'>): unknown {
  try {
    // Through JSON text: what is shared by aliases is written out, and a cycle is found.
    return JSON.parse(JSON.stringify(document.toJS({ maxAliasCount })));
  } catch (error) {
    const place = document.contents ? placeOf(document.contents, source) : source.placeAt(0);
    const message =
      error instanceof ReferenceError
        ? `its aliases repeat too much (more than ${maxAliasCount} times)`
        : 'an alias contains itself, or it is nested too deeply';
    throw errorAt(place, message);
  }
}

export function placeOf(node: Node, source: SourceText): Place {
  return source.placeAt(node.range?.[0] ?? 0);
}
