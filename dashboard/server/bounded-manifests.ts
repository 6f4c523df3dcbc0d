/** Parses the YAML that a user sends, within limits that the CLI does not need, because users share this process. */
import { Lexer } from 'yaml';
import { ApiError } from '../../api/meta/api-error.ts';
import { InputBudget } from '../../lib/bounded-reader.ts';
import { messageOf } from '../../lib/errors.ts';
import { decodeText } from '../../lib/text-encoding.ts';
import { type Manifest, parseManifests } from '../../operations/apply/manifest.ts';

export function boundedManifests(text: string, name: string): Manifest[] {
  const bytes = Buffer.from(text);
  try {
    // The parser of manifests also takes these characters for line breaks.
    new InputBudget().countYaml(new Lexer().lex(decodeText(bytes).replace(/\r(?!\n)|^\uFEFF/gm, '\n')));
  } catch (error) {
    throw new ApiError(
      'BadRequest',
      `${name}: ${messageOf(error)}; use 'gantry apply' instead of the dashboard`,
    );
  }
  return parseManifests(bytes, name);
}
