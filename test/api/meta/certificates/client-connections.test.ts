/** Which open connections a TLS server closes when it stops trusting a CA. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { ClientConnections } from '../../../../api/meta/certificates/client-connections.ts';
import {
  createCertificateAuthority,
  issueCertificate,
  type KeyPair,
} from '../../../../api/server/access/pki.ts';
import { createRequest, serverCaSpec } from '../../../../client/access/certificate-request.ts';
import { crossSign, parseRequest, sign } from '../../../../controllers/access/certificate-signer/signing.ts';

const authorityOf = ({ certPem, keyPem }: KeyPair) => ({ certificate: certPem, key: keyPem });

it('closes connections authenticated by the removed CA, and keeps those of a CA that it cross-signed', async () => {
  const [old, next] = [await createCertificateAuthority(), await createCertificateAuthority('next')];
  const { keyPem, requestPem } = await createRequest(serverCaSpec('s1'));
  const wish = { usages: ['cert sign'], seconds: 0, nowMs: Date.now() };
  const issued = await sign(await parseRequest(btoa(requestPem)), authorityOf(next), wish);
  const intermediate = {
    certPem: issued + (await crossSign(next.certPem, authorityOf(old), Date.now())),
    keyPem,
  };
  const leafOf = (by: KeyPair) =>
    issueCertificate(by, { commonName: 'a', hosts: ['127.0.0.1'], usage: 'both', days: 1 });
  const [oldLeaf, newLeaf] = [await leafOf(old), await leafOf(intermediate)];

  const ca = `${old.certPem}\n${next.certPem}`;
  const server = createServer({ cert: newLeaf.certPem, key: newLeaf.keyPem, ca, requestCert: true });
  const connections = new ClientConnections(ca);
  connections.track(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const accept = async ({ certPem: cert, keyPem: key }: KeyPair, trusted: KeyPair): Promise<TLSSocket> => {
    const { port } = server.address() as AddressInfo;
    const client = connect({ host: '127.0.0.1', port, cert, key, ca: trusted.certPem });
    onTestFinished(() => void client.destroy());
    const [[socket]] = await Promise.all([once(server, 'secureConnection'), once(client, 'secureConnect')]);
    client.on('error', () => {});
    return socket;
  };
  // Each client verifies the server with one root alone.
  const sockets = [await accept(oldLeaf, old), await accept(newLeaf, next)];
  connections.trust(`${next.certPem}\n${old.certPem}`);
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([false, false]);
  connections.trust(next.certPem);
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, false]);
});
