/** Tests streams through a reverse proxy in front of the API server. */
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, test } from 'vitest';
import { createCertificateAuthority, issueCertificate } from '../../../api/server/access/pki.ts';
import { openStream } from '../../../client/transport/open-stream.ts';

test('a stream request keeps the path prefix of the server URL', async () => {
  const ca = await createCertificateAuthority();
  const use = { commonName: 'proxy', hosts: ['127.0.0.1'], usage: 'server', days: 1 } as const;
  const { certPem: cert, keyPem: key } = await issueCertificate(ca, { ...use, organizations: [] });
  const proxy = createServer({ cert, key });
  proxy.on('upgrade', ({ url }, socket) => {
    const body = JSON.stringify({ kind: 'Status', reason: 'Forbidden', message: `not ${url}` });
    socket.end(`HTTP/1.1 403 Forbidden\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  const { port } = proxy.address() as AddressInfo;
  for (const prefix of ['/cluster-a', '/cluster-a/'])
    await expect(
      openStream(
        { server: `https://127.0.0.1:${port}${prefix}`, ca: ca.certPem, namespace: 'default' },
        '/exec?command=id',
      ),
    ).rejects.toMatchObject({ reason: 'Forbidden', message: 'not /cluster-a/exec?command=id' });
  proxy.close();
});
