/**
 * Converts a YAML request body to JSON, which then gets the checks of any body. kubectl and the client libraries send
 * JSON; YAML mostly comes from curl. It is much slower to parse, so it has lower limits.
 *
 * Invariant: the parser never receives text that would take more than a fraction of a second to parse.
 */

import { InputBudget } from '../../../lib/bounded-reader.ts';
import { ApiError } from '../../meta/api-error.ts';
import { unmarkIntegers } from '../../meta/exact-integers.ts';
import { longIntegers, octals } from '../../meta/yaml-options.ts';
import { maxDuplicates, noteDuplicates } from './decode-body.ts';

export const yamlMediaType = 'application/yaml';

const maxYamlBytes = 64 * 1024;

/**
 * Converts a YAML request body to JSON. Throws ApiError BadRequest if it is invalid, or RequestEntityTooLarge if it
 * exceeds the limits. `duplicates` has the same meaning as for `decodeJson`.
 */
export async function yamlToJson(body: Buffer, duplicates?: string[]): Promise<Buffer> {
  if (body.length > maxYamlBytes)
    throw new ApiError(
      'RequestEntityTooLarge',
      `a YAML request body must be at most ${maxYamlBytes} bytes; send JSON instead`,
    );
  const text = body.toString();
  const { default: yaml } = await import('yaml');
  const { yamlValue } = await import('../../../lib/bounded-yaml.ts');
  orMalformed(() => new InputBudget().countYaml(new yaml.Lexer().lex(text)));
  // Disable the parser's duplicate key check, which takes quadratic time. Duplicates are detected below.
  const document = yaml.parseDocument(text, {
    uniqueKeys: false,
    logLevel: 'error',
    customTags: (tags) => [longIntegers, ...tags, octals],
  });
  const [error] = document.errors;
  if (error) throw malformed(error.message);
  const value = orMalformed(() => yamlValue(document));
  const repeated: string[] = [];
  yaml.visit(document, {
    Map(_key, { items }) {
      const seen = new Set<string>();
      for (const { key } of items) {
        const name = String(key);
        if (seen.has(name) && repeated.length < maxDuplicates) {
          const line = text.slice(0, (yaml.isNode(key) && key.range?.[0]) || 0).split('\n').length;
          repeated.push(`line ${line}: key ${JSON.stringify(name.slice(0, 200))} already set in map`);
        }
        seen.add(name);
      }
    },
  });
  noteDuplicates(repeated, duplicates);
  return Buffer.from(unmarkIntegers(JSON.stringify(value) ?? ''));
}

function orMalformed<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw malformed(error instanceof Error ? error.message : '');
  }
}

function malformed(problem: string): ApiError {
  return new ApiError('BadRequest', `error decoding YAML: ${problem.split('\n', 1)[0]}`);
}
