/** The values of a Secret as text, without the line end that editors leave. */
import type { Secret } from '../../../api/kinds/resources.ts';

export function textsOf({ data = {} }: Secret): Record<string, string> {
  return Object.fromEntries(
    Object.entries(data).map(([key, value]) => [
      key,
      Buffer.from(value, 'base64')
        .toString()
        .replace(/\r?\n$/, ''),
    ]),
  );
}
