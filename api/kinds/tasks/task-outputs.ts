/**
 * Outputs are the small results of a task. A program writes each one to the file `$GANTRY_OUTPUTS/NAME`, and the
 * node agent reports them in the task's status. An output travels as text: a string as it is, and any other type as
 * compact JSON. Pure functions.
 */
import type { Static } from 'typebox';
import { closedObject, list, oneOf, text, withDefault } from '../shapes.ts';

const outputShape = closedObject({
  name: text('The name of the output and of its file. Letters, digits and underscores.', {
    pattern: '^[A-Za-z][A-Za-z0-9_]*$',
    expected: 'a letter followed by letters, digits and underscores, such as row_count',
    maxLength: 63,
  }),
  type: withDefault(
    oneOf(
      ['string', 'integer', 'number', 'boolean', 'list', 'object'],
      'The type of the value. The file of a string holds plain text. The file of any other type holds JSON.',
    ),
    'string',
  ),
});

export const outputsShape = (description: string) =>
  list(outputShape, description, { maxItems: 50, mapKeys: ['name'] });

export type Output = Static<typeof outputShape>;
