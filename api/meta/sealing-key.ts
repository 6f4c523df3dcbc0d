/** Encrypted values begin with `gantry:aes-256-gcm:<id of the key>:`, in the store and in backups. */
export const sealAlgorithm = 'aes-256-gcm';
const opening = Buffer.from(`gantry:${sealAlgorithm}:`);
export const keyIdLength = 8;
export const sealHeadBytes = opening.length + keyIdLength + 1;

export const sealHead = (keyId: string): Buffer => Buffer.concat([opening, Buffer.from(`${keyId}:`)]);

/** Returns the ID of the key that a value is encrypted with, or undefined for a plaintext value. */
export function sealingKeyOf(value: Buffer): string | undefined {
  const isSealed = value.length >= sealHeadBytes && opening.equals(value.subarray(0, opening.length));
  return isSealed ? value.toString('latin1', opening.length, opening.length + keyIdLength) : undefined;
}
