/**
 * Encrypted values of the store: `gantry:aes-256-gcm:<id of the key>:`, nonce, ciphertext, tag. Where the value lies goes in as additional
 * data, so it opens nowhere else.
 */
import { createCipheriv, createDecipheriv, createHash, randomBytes } from 'node:crypto';
import { keyIdLength, sealAlgorithm, sealHead, sealHeadBytes } from '../../meta/sealing-key.ts';

export interface SecretKey {
  /** Follows from the bytes: a key that was changed is another one. */
  id: string;
  /** When it was made, RFC 3339. */
  made: string;
  /** 256 bits. */
  bytes: Buffer;
}

const [nonceBytes, tagBytes] = [12, 16];
export const keyBytes = 32;

export function secretKey(bytes: Buffer, made: string): SecretKey {
  const id = createHash('sha256')
    .update('gantry secret key')
    .update(bytes)
    .digest('hex')
    .slice(0, keyIdLength);
  return { id, made, bytes };
}

export const newSecretKey = (made: string): SecretKey => secretKey(randomBytes(keyBytes), made);

/** `place`: the key in the store. */
export function sealValue({ id, bytes }: SecretKey, place: string, value: Buffer): Buffer {
  const nonce = randomBytes(nonceBytes);
  const cipher = createCipheriv(sealAlgorithm, bytes, nonce).setAAD(Buffer.from(place));
  const sealed = [cipher.update(value), cipher.final()];
  return Buffer.concat([sealHead(id), nonce, ...sealed, cipher.getAuthTag()]);
}

/** Undefined without the key, and for a value that was changed, or lay in another place. */
export function tryOpen(key: SecretKey | undefined, place: string, value: Buffer): Buffer | undefined {
  if (!key) return undefined;
  const nonce = value.subarray(sealHeadBytes, sealHeadBytes + nonceBytes);
  const decipher = createDecipheriv(sealAlgorithm, key.bytes, nonce, { authTagLength: tagBytes });
  try {
    decipher.setAAD(Buffer.from(place)).setAuthTag(value.subarray(-tagBytes));
    return Buffer.concat([
      decipher.update(value.subarray(sealHeadBytes + nonceBytes, -tagBytes)),
      decipher.final(),
    ]);
  } catch {
    return undefined;
  }
}
