/** Encrypted values begin with `gantry:aes-256-gcm:<id of the key>:`, in the store and in backups. */
export const encryptionAlgorithm = 'aes-256-gcm';
const opening = Buffer.from(`gantry:${encryptionAlgorithm}:`);
export const keyIdLength = 8;
export const encryptionHeaderBytes = opening.length + keyIdLength + 1;

export const encryptionHeader = (keyId: string): Buffer => Buffer.concat([opening, Buffer.from(`${keyId}:`)]);

/** Returns the ID of the key that a value is encrypted with, or undefined for a plaintext value. */
export function encryptionKeyIdOf(value: Buffer): string | undefined {
  const isEncrypted =
    value.length >= encryptionHeaderBytes && opening.equals(value.subarray(0, opening.length));
  return isEncrypted ? value.toString('latin1', opening.length, opening.length + keyIdLength) : undefined;
}
