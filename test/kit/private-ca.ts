/** A server certificate from a private CA, and a way to add that CA to the machine's trusted CAs. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { createCertificateAuthority, issueCertificate } from '../../api/server/access/pki.ts';
import { setVariables } from './http-proxy.ts';

export interface PrivateCa {
  ca: string;
  tls: { cert: string; key: string };
  /** Trusts the CA through the environment variable until the test finishes. */
  trust(variable?: 'NODE_EXTRA_CA_CERTS' | 'SSL_CERT_FILE'): void;
}

export async function privateCa(hosts: string[]): Promise<PrivateCa> {
  const authority = await createCertificateAuthority();
  const serving = await issueCertificate(authority, { commonName: 's', hosts, usage: 'server', days: 1 });
  return {
    ca: authority.certPem,
    tls: { cert: serving.certPem, key: serving.keyPem },
    trust: (variable = 'NODE_EXTRA_CA_CERTS') => {
      const directory = mkdtempSync(join(tmpdir(), 'gantry-test-ca-'));
      onTestFinished(() => rmSync(directory, { recursive: true }));
      writeFileSync(join(directory, 'ca.crt'), authority.certPem);
      setVariables({ [variable]: join(directory, 'ca.crt') });
    },
  };
}
