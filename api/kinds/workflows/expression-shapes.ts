/**
 * Schemas of the fields that hold CEL expressions. Their errors advise quotes, because YAML reads an unquoted CEL
 * literal such as 3 or false as another type.
 */
import { stringMap, text, withErrorHint } from '../shapes.ts';

const quotingHint = (example: string): string => `write the CEL expression in quotes, as in '${example}'`;

export const expression = (description: string, example: string) =>
  withErrorHint(text(description, { minLength: 1 }), quotingHint(example));

export const expressionMap = (description: string): ReturnType<typeof stringMap> =>
  Object.assign(stringMap(description), {
    additionalProperties: withErrorHint({ type: 'string', default: '' }, quotingHint('3')),
  });
