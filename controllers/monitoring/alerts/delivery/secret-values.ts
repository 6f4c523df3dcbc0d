/** Returns a Secret's values as strings, without the trailing newline that editors add. */
import type { Secret } from '../../../../api/kinds/resources.ts';
import { mapValues } from '../../../../lib/maps.ts';

export function decodeSecretValues({ data = {} }: Secret): Record<string, string> {
  return mapValues(data, (value) =>
    Buffer.from(value, 'base64')
      .toString()
      .replace(/\r?\n$/, ''),
  );
}
