/** Reads numbers as spreadsheets format them, such as `1,234.5`, `1.234,5` or `1 234,5`. Pure functions. */

export type DecimalMark = '.' | ',';

/**
 * The number format for each decimal mark. Digit groups have three digits. In the Indian style, all groups but the
 * last have two.
 */
const shapes: Record<DecimalMark, RegExp> = {
  '.': /^(\d*|[1-9]\d{0,2}(?:[,'’\s]\d{2,3})*[,'’\s]\d{3})(?:\.(\d*))?$/,
  ',': /^(\d*|[1-9]\d{0,2}(?:[.'’\s]\d{3})+)(?:,(\d+))?$/,
};

/** Returns the number in the form `1234.5`, or undefined if the text is not a number with this decimal mark. */
export function plainNumber(text: string, mark: DecimalMark): string | undefined {
  const [, whole = '', fraction = ''] = shapes[mark].exec(text) ?? [];
  if (whole === '' && fraction === '') return undefined;
  return `${whole.replace(/\D/g, '') || '0'}${fraction && `.${fraction}`}`;
}

/** Infers the decimal mark that the texts use. Undefined if they fit both marks or contradict each other. */
export function decimalMarkOf(texts: Iterable<string>): DecimalMark | undefined {
  const proven = new Set<DecimalMark>();
  for (const text of texts) {
    if (!/[.,]/.test(text)) continue;
    const fitsPoint = shapes['.'].test(text);
    if (fitsPoint !== shapes[','].test(text)) proven.add(fitsPoint ? '.' : ',');
  }
  return proven.size === 1 ? [...proven][0] : undefined;
}
