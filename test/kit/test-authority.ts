/** Certificates for a test's API server and its administrator, and HTTPS requests with them. */
import type { IncomingMessage } from 'node:http';
import https from 'node:https';
import { createCertificateAuthority, issueCertificate, type KeyPair } from '../../api/server/access/pki.ts';

export interface TestAuthority {
  authority: KeyPair;
  /** The serving certificate for 127.0.0.1. */
  serving: KeyPair;
  admin: KeyPair;
}

export async function testAuthority(): Promise<TestAuthority> {
  const authority = await createCertificateAuthority();
  const organizations = ['system:masters'];
  const [serving, admin] = await Promise.all([
    issueCertificate(authority, { commonName: 's', hosts: ['127.0.0.1'], usage: 'server', days: 1 }),
    issueCertificate(authority, { commonName: 'gantry-admin', organizations, usage: 'client', days: 1 }),
  ]);
  return { authority, serving, admin };
}

/** Returns a keep-alive HTTPS agent with the administrator's certificate. The caller must destroy it. */
export function adminAgent({ authority, admin }: Pick<TestAuthority, 'authority' | 'admin'>): https.Agent {
  return new https.Agent({
    ca: authority.certPem,
    cert: admin.certPem,
    key: admin.keyPem,
    keepAlive: true,
  });
}

/** Sends a request and resolves when the response headers arrive. The caller reads the body. */
export function send(options: https.RequestOptions, body?: string | Buffer): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const request = https.request({ host: '127.0.0.1', ...options }, resolve);
    request.on('error', reject);
    request.end(body);
  });
}
