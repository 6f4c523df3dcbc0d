/**
 * Loads the CAs that this machine trusts. Operators install their CAs in the system trust store (with
 * update-ca-certificates), and curl, Go programs and container tools all use that store. Node.js ignores the
 * store and uses its own bundled list, so Gantry has to load the store itself.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';

type Environment = Readonly<Record<string, string | undefined>>;

/** The CA bundle paths of common Linux distributions. The first existing file is used. */
const usualFiles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
const certificate = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g;

/**
 * Returns the bundled CAs of Node.js and the system's CAs, PEM-encoded. `SSL_CERT_FILE` and `SSL_CERT_DIR`
 * locate the system's CAs, as in OpenSSL.
 */
export function systemCaCertificates(env: Environment = process.env): string[] {
  const own = [env['SSL_CERT_FILE'] || usualFiles.find(isFile), env['NODE_EXTRA_CA_CERTS']];
  const directories = env['SSL_CERT_DIR']?.split(':') ?? [];
  const files = [...own, ...directories.flatMap(filesIn)].flatMap((file) => file || []);
  const found = new Map(
    [...rootCertificates, ...files.flatMap(certificatesIn)].map((pem) => [bare(pem), pem]),
  );
  return [...found.values()];
}

function certificatesIn(file: string): string[] {
  try {
    return readFileSync(file, 'utf8').match(certificate) ?? [];
  } catch {
    return [];
  }
}

function filesIn(directory: string): string[] {
  try {
    return readdirSync(directory)
      .map((name) => join(directory, name))
      .filter(isFile);
  } catch {
    return [];
  }
}

function isFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() ?? false;
}

/** Strips whitespace so that duplicates compare equal, because CA bundles wrap lines differently. */
function bare(pem: string): string {
  return pem.replace(/\s+/g, '');
}
