/** Verifies a password against a hash from an htpasswd file. This can take half a second. Pure functions. */
import { createHash } from 'node:crypto';
import apacheMd5 from 'apache-md5';
import { compareSync } from 'bcryptjs';
import { verify as verifyShaCrypt } from 'unixcrypt';
import { isSameSecret } from '../../../../../lib/same-secret.ts';
import { type HashFormat, hashFormatOf } from '../../annotations/htpasswd.ts';

// The package's declarations describe a default export, but the module itself is the function.
const md5Crypt = apacheMd5 as unknown as (bytes: string, salt: string) => string;

const verifiers: Record<HashFormat, (password: string, hash: string) => boolean> = {
  bcrypt: compareSync,
  shaCrypt: verifyShaCrypt,
  md5: (password, hash) => isSameSecret(md5Crypt(Buffer.from(password).toString('latin1'), hash), hash),
  plain: (password, hash) => isSameSecret(`{PLAIN}${password}`, hash),
  sha1(password, hash) {
    const stored = Buffer.from(hash.slice(hash.indexOf('}') + 1), 'base64');
    const digest = createHash('sha1').update(password).update(stored.subarray(20)).digest('hex');
    return isSameSecret(digest, stored.subarray(0, 20).toString('hex'));
  },
};

export function matchesHash(password: string, hash: string): boolean {
  const format = hashFormatOf(hash);
  try {
    return format !== undefined && verifiers[format](password, hash);
  } catch {
    // The libraries throw on a hash that has the right shape but, for example, the wrong length.
    return false;
  }
}
