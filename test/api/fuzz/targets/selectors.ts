/**
 * Fuzz targets for label and field selectors: any text is parsed or rejected, and a parsed selector survives
 * being formatted and parsed again.
 */
import { matchesFields, parseFieldSelector } from '../../../../api/meta/field-selector.ts';
import {
  type Labels,
  matchesLabels,
  parseLabelSelector,
  type Requirement,
} from '../../../../api/meta/label-selector.ts';
import { requireSame, type Target } from '../fuzzer.ts';

const labelSets: readonly Labels[] = [
  {},
  { a: 'b' },
  { app: 'web', tier: 'a' },
  { 'example.com/x': '', n: '7' },
];

export const labelSelector: Target = {
  name: 'label-selector',
  words: [
    'a',
    'app',
    '=',
    '==',
    '!=',
    '!',
    ' in ',
    ' notin ',
    '(',
    ')',
    ',',
    'example.com/x',
    '>',
    '<',
    '7',
    ' ',
    'in',
    '=,',
  ],
  check(input) {
    const requirements = parseLabelSelector(input);
    const written = requirements.map(formatRequirement).join(',');
    requireSame(`${JSON.stringify(written)} read again`, parseLabelSelector(written), requirements);
    for (const labels of labelSets) matchesLabels(requirements, labels);
  },
};

function formatRequirement({ key, operator, values = [] }: Requirement): string {
  switch (operator) {
    case 'Exists':
      return key;
    case 'DoesNotExist':
      return `!${key}`;
    case 'Gt':
      return `${key}>${values[0]}`;
    case 'Lt':
      return `${key}<${values[0]}`;
    default:
      return `${key} ${operator === 'In' ? 'in' : 'notin'} (${values.join(',')})`;
  }
}

const supported = new Set(['metadata.name', 'metadata.namespace', 'spec.nodeName']);

export const fieldSelector: Target = {
  name: 'field-selector',
  words: [...supported, '=', '==', '!=', ',', 'a', '!', ' ', 'status.phase', '__proto__'],
  check(input) {
    const requirements = parseFieldSelector(input, supported);
    const written = requirements
      .map(({ field, value, equal }) => `${field}${equal ? '=' : '!='}${value}`)
      .join(',');
    // Skip values that begin with `=`: after a single `=` they would be parsed as the operator `==`.
    if (!requirements.some(({ value }) => value.startsWith('=')))
      requireSame(
        `${JSON.stringify(written)} read again`,
        parseFieldSelector(written, supported),
        requirements,
      );
    matchesFields(requirements, () => 'a');
  },
};
