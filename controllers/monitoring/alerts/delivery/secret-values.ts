/** Returns a Secret's values as strings, without the trailing newline that editors add. */
import type { Secret } from '../../../../api/kinds/resources.ts';

export function decodeSecretValues({ data = {} }: Secret): Record<string, string> {
  return Object.fromEntries(
    Object.entries(data).map(([key, value]) => [
      key,
      Buffer.from(value, 'base64')
        .toString()
        .replace(/\r?\n$/, ''),
    ]),
  );
}
