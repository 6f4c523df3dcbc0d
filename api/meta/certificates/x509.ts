/**
 * Loads @peculiar/x509 lazily. The library takes longer to load than all of a process's other code, and most
 * processes never create a certificate. Keys are ECDSA P-256 by default, encoded as PKCS#8 PEM.
 */
import { randomBytes, webcrypto } from 'node:crypto';
import type { JsonAttributeAndValue, JsonName, Name } from '@peculiar/x509';

export type X509 = typeof import('@peculiar/x509');
export type Keys = webcrypto.CryptoKeyPair;

/**
 * People get RSA keys, because the fabric8 Java client loads no other type without an optional library. An RSA key
 * takes tenths of a second to generate, so everything else uses ECDSA.
 */
export type KeyType = 'ecdsa' | 'rsa';

export const keyAlgorithm = { name: 'ECDSA', namedCurve: 'P-256' } as const;
export const signingAlgorithm = { name: 'ECDSA', hash: 'SHA-256' } as const;
export const rsaAlgorithm = {
  name: 'RSASSA-PKCS1-v1_5',
  hash: 'SHA-256',
  modulusLength: 2048,
  publicExponent: new Uint8Array([1, 0, 1]),
} as const;

export async function loadX509(): Promise<X509> {
  // @peculiar/x509 resolves its dependencies through decorator metadata, and fails without this polyfill.
  await import('reflect-metadata');
  return import('@peculiar/x509');
}

export function generateKeys(type: KeyType = 'ecdsa'): Promise<Keys> {
  const algorithm = type === 'rsa' ? rsaAlgorithm : keyAlgorithm;
  return webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']) as Promise<Keys>;
}

export async function privateKeyPem(x509: X509, keys: Keys): Promise<string> {
  return x509.PemConverter.encode(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey), 'PRIVATE KEY');
}

/**
 * Builds a subject or issuer name whose values are taken literally. Given plain strings, the library removes
 * quotes and backslashes, and decodes a value that starts with `#` as hexadecimal. A certificate could then
 * name another user or group than the one that was checked.
 */
export function literalName(x509: X509, name: JsonName): Name {
  const attribute = ([type, values]: [string, string[]]): JsonAttributeAndValue =>
    values.some((value) => /^#|["\\]/.test(value))
      ? { [type]: values.map((utf8String) => ({ utf8String })) }
      : { [type]: values };
  return new x509.Name(name.map((part) => Object.assign({}, ...Object.entries(part).map(attribute))));
}

/** Returns the values of `name` for `literalName`. The library's own JSON escapes some characters with a backslash. */
export function literalValuesOf(name: Name): JsonName {
  const unescaped = (value: string): string => value.replace(/\\(.)/g, '$1');
  return name
    .toJSON()
    .map((part) =>
      Object.fromEntries(Object.entries(part).map(([type, values]) => [type, values.map(unescaped)])),
    );
}

/** Builds the subject of a certificate for a user or host. The organizations are the user's groups. */
export function subjectOf(
  x509: X509,
  { commonName, organizations = [] }: { commonName: string; organizations?: readonly string[] | undefined },
): Name {
  return literalName(x509, [...organizations.map((group) => ({ O: [group] })), { CN: [commonName] }]);
}

/** Returns a random 16-byte serial number that is positive and has no leading zero, as RFC 5280 requires. */
export function serialNumber(): string {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return bytes.toString('hex');
}
