/**
 * Loads the CAs that this machine trusts. Operators install their CAs in the system trust store (with
 * update-ca-certificates), and curl, Go programs and container tools all use that store. Node.js ignores the
 * store and uses its own bundled list, so Gantry has to load the store itself.
 */
import { readdirSync, readFileSync, type Stats, statSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import tls, { createSecureContext, rootCertificates, type SecureContext } from 'node:tls';
import { tryOrUndefined } from '../errors.ts';
import { isWindows } from '../platform.ts';
import { decodeLeniently } from '../text-encoding.ts';
import { caVariables, type OutboundVariables, outboundVariables } from './environment.ts';

/** The CA bundle paths of common Linux distributions. The first existing file is used. */
export const usualCaFiles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
/** Where administrators add CAs on Debian, Fedora, SUSE and Arch Linux. */
const anchorDirectories = [
  '/usr/local/share/ca-certificates',
  '/etc/pki/ca-trust/source/anchors',
  '/etc/pki/trust/anchors',
  '/etc/ca-certificates/trust-source/anchors',
];
const certificate = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g;

/**
 * Returns the bundled CAs of Node.js and the system's CAs, PEM-encoded. `SSL_CERT_FILE` and `SSL_CERT_DIR`
 * locate the system's CAs, as in OpenSSL.
 */
export function systemCaCertificates(variables: OutboundVariables = outboundVariables()): string[] {
  const files = trustStores(variables).flatMap((path) => (isFile(path) ? [path] : filesIn(path)));
  const found = new Map(
    [...rootCertificates, ...nativeCertificates(), ...files.flatMap(certificatesIn)].map((pem) => [
      bare(pem),
      pem,
    ]),
  );
  return [...found.values()];
}

/** Returns those of `systemCaCertificates` that an administrator has added, in a variable or in the system's store. */
export function privateCaCertificates(
  variables: OutboundVariables,
  anchors: readonly string[] = anchorDirectories,
): string[] {
  const named = caVariables.flatMap((name) => variables[name]?.split(delimiter) ?? []);
  const anchored = anchors.flatMap((directory) =>
    (tryOrUndefined(() => readdirSync(directory, { recursive: true })) ?? []).map((name) =>
      join(directory, `${name}`),
    ),
  );
  const files = [...named, ...named.flatMap(filesIn), ...anchored].filter(isFile);
  const added = new Set(files.flatMap(certificatesIn).map(bare));
  for (const pem of rootCertificates) added.delete(bare(pem));
  return systemCaCertificates(variables).filter((pem) => added.has(bare(pem)));
}

/** Returns the CAs in the macOS keychain or the Windows certificate store, if this Node.js can read them. */
function nativeCertificates(): string[] {
  const { getCACertificates } = tls as { getCACertificates?: (type: 'system') => string[] };
  return process.platform === 'linux' ? [] : (getCACertificates?.('system') ?? []);
}

let loaded: { version: string; context: SecureContext } | undefined;

/**
 * Returns a TLS context that trusts `systemCaCertificates`. Parsing them takes tens of milliseconds, so the
 * context is reused until a trust store changes.
 */
export function systemSecureContext(): SecureContext {
  const variables = outboundVariables();
  const version = JSON.stringify(trustStores(variables).map((path) => [path, statOf(path)?.mtimeMs]));
  if (loaded?.version !== version)
    loaded = { version, context: createSecureContext({ ca: systemCaCertificates(variables) }) };
  return loaded.context;
}

/** Returns the files and directories that contain trusted CAs. */
function trustStores({ SSL_CERT_FILE, SSL_CERT_DIR, NODE_EXTRA_CA_CERTS }: OutboundVariables): string[] {
  const paths = [
    // On Windows, any user could create C:\etc, to which these paths would lead.
    SSL_CERT_FILE || (isWindows ? undefined : usualCaFiles.find(isFile)),
    NODE_EXTRA_CA_CERTS,
    ...(SSL_CERT_DIR?.split(delimiter) ?? []),
  ];
  return paths.flatMap((path) => path || []);
}

function certificatesIn(file: string): string[] {
  return tryOrUndefined(() => decodeLeniently(readFileSync(file)))?.match(certificate) ?? [];
}

function filesIn(directory: string): string[] {
  const names = tryOrUndefined(() => readdirSync(directory)) ?? [];
  return names.map((name) => join(directory, name)).filter(isFile);
}

function isFile(path: string): boolean {
  return statOf(path)?.isFile() ?? false;
}

function statOf(path: string): Stats | undefined {
  return tryOrUndefined(() => statSync(path));
}

/** Strips whitespace so that duplicates compare equal, because CA bundles wrap lines differently. */
function bare(pem: string): string {
  return pem.replace(/\s+/g, '');
}
