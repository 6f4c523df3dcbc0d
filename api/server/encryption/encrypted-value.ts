/**
 * The format of encrypted store values: the header `gantry:aes-256-gcm:<key ID>:`, then the nonce, ciphertext
 * and tag. The value's path in the store is used as AES-GCM additional authenticated data. A value that is
 * copied to another path therefore cannot be decrypted.
 */
import { createCipheriv, createDecipheriv, createHash, randomBytes } from 'node:crypto';
import {
  encryptionAlgorithm,
  encryptionHeader,
  encryptionHeaderBytes,
  keyIdLength,
} from '../../meta/encryption-header.ts';

export interface SecretKey {
  /** The key's ID. It is a hash of the key material, so a modified key has a different ID. */
  id: string;
  /** The creation time of the key, in RFC 3339 format. */
  made: string;
  /** The 256-bit AES key. */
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

/** Encrypts a value. `place` is the store key under which it will be written. */
export function encryptValue({ id, bytes }: SecretKey, place: string, value: Buffer): Buffer {
  const nonce = randomBytes(nonceBytes);
  const cipher = createCipheriv(encryptionAlgorithm, bytes, nonce).setAAD(Buffer.from(place));
  const sealed = [cipher.update(value), cipher.final()];
  return Buffer.concat([encryptionHeader(id), nonce, ...sealed, cipher.getAuthTag()]);
}

/**
 * Decrypts a stored value. Returns undefined if the encryption key is missing or the value was tampered with.
 * Also returns undefined if the value was encrypted for a different location in the store than `place`.
 */
export function tryOpen(key: SecretKey | undefined, place: string, value: Buffer): Buffer | undefined {
  if (!key) return undefined;
  const nonce = value.subarray(encryptionHeaderBytes, encryptionHeaderBytes + nonceBytes);
  const decipher = createDecipheriv(encryptionAlgorithm, key.bytes, nonce, { authTagLength: tagBytes });
  try {
    decipher.setAAD(Buffer.from(place)).setAuthTag(value.subarray(-tagBytes));
    return Buffer.concat([
      decipher.update(value.subarray(encryptionHeaderBytes + nonceBytes, -tagBytes)),
      decipher.final(),
    ]);
  } catch {
    return undefined;
  }
}
