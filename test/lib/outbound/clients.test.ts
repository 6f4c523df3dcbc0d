/** Tests that each client of an outside service uses the proxy and trusts the machine's CAs. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ExtensionClient } from '../../../api/server/agents/extension-client.ts';
import { checkGrpcHealth } from '../../../client/transport/grpc-health.ts';
import { callProviderWebhook } from '../../../controllers/autoscaling/node-pool/provider/webhook.ts';
import { post } from '../../../controllers/monitoring/alerts/delivery/post.ts';
import { runCheck } from '../../../controllers/monitoring/probe/check.ts';
import { runProgram } from '../../../controllers/toolkit/operator-program.ts';
import { outgoing } from '../../../controllers/toolkit/outgoing/outgoing.ts';
import { systemClock as clock } from '../../../lib/clock.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { providerFetch } from '../../../lib/provider-fetch.ts';
import { readAll } from '../../../lib/read-all.ts';
import { download } from '../../../nodeagent/fetch/download.ts';
import { Connections } from '../../../nodeagent/images/registry/connections.ts';
import { noRegistries } from '../../../nodeagent/images/registry/registries.ts';
import { BucketArchive } from '../../../nodeagent/logs/archive/bucket-archive.ts';
import { OtlpExport } from '../../../nodeagent/logs/archive/otlp-export.ts';
import { freePorts } from '../../kit/free-port.ts';
import { setVariables, useProxy } from '../../kit/http-proxy.ts';
import { listening } from '../../kit/listening.ts';
import { plainCaches } from '../../kit/plain-caches.ts';
import { type PrivateCa, privateCa } from '../../kit/private-ca.ts';

let company: PrivateCa;
let directory: string;
beforeAll(async () => {
  company = await privateCa(['shop.test']);
  directory = await mkdtemp(join(tmpdir(), 'gantry-test-outbound-'));
});
afterAll(() => rm(directory, { recursive: true }));

const { signal } = new AbortController();
const timeoutMs = 60_000;
const ofTenant = outgoing({ namespace: 'default', lookup: async () => [] }, plainCaches([]));

const clients: Record<string, (url: string) => Promise<unknown>> = {
  'the registry client': async (url) =>
    readAll(await new Connections(noRegistries).exchange(new URL(url), { signal })),
  'the OIDC and ACME client': (url) => providerFetch({})(url),
  'an alert webhook': (url) => post({ url, headers: {}, body: {}, outgoing: ofTenant, signal }),
  'an uptime check': async (url) => {
    const result = await runCheck({ http: { url }, timeoutSeconds: 60 } as never, {
      outgoing: ofTenant,
      clock,
      signal,
    });
    expect(result).toMatchObject({ isSuccess: true, certificateEndTime: expect.any(String) });
  },
  'a machine provider webhook': (url) =>
    callProviderWebhook({ webhook: { url }, request: {}, timeoutMs, signal } as never),
  'an admission webhook': async (url) => {
    const client = new ExtensionClient({ clock } as never);
    await client.post({ url }, { body: {}, timeoutMs, signal }).finally(() => client.close());
  },
  'the S3 archive': async (url) => {
    const file = join(directory, 'credentials');
    await writeFile(file, `aws_access_key_id=a\naws_secret_access_key=b\nendpoint_url=${url}`);
    await new BucketArchive({ bucket: 'logs', prefix: '' }, { file }).put('a', Buffer.from('a'));
  },
  'the OTLP export': (url) =>
    new OtlpExport({ url: new URL(url), headersFile: undefined, node: 'n', cell: 'c', clock, logger }).send(
      { owner: { namespace: 'a', task: 'b', uid: 'c', container: 'd' }, start: 0, format: 'plain' } as never,
      { bytes: Buffer.alloc(0), next: { offset: 0 } } as never,
    ),
  'gantry-fetch': (url) => download(url, join(directory, 'fetched')),
};

it.each(Object.keys(clients))('%s reaches a server with a private CA through the proxy', async (name) => {
  company.trust('SSL_CERT_FILE');
  const proxy = await useProxy();
  setVariables({ GANTRY_PROXY_TRUSTED_HOSTS: 'shop.test' });
  let served = 0;
  const address = await listening((request, response) => {
    served++;
    request.resume().on('end', () => response.end('{}'));
  }, company.tls);
  const host = address.replace('127.0.0.1', 'shop.test');
  await clients[name]?.(`https://${host}`);
  expect({ served, requests: proxy.requests }).toEqual({ served: 1, requests: [`CONNECT ${host}`] });
});

it('gantry-fetch follows a redirect to another host without the password, and decodes the file', async () => {
  await useProxy();
  const logins: unknown[] = [];
  const address = await listening(({ url, headers }, response) => {
    logins.push(headers.authorization);
    if (url === '/file') response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync('text'));
    else
      response.writeHead(302, { location: `http://${address.replace('127.0.0.1', 'cdn.test')}/file` }).end();
  });
  await download(`http://a:b@${address}/start`, join(directory, 'redirected'));
  expect(await readFile(join(directory, 'redirected'), 'utf8')).toBe('text');
  expect(logins).toEqual([`Basic ${btoa('a:b')}`, undefined]);
});

it("an operator's program gets the proxy variables in both cases", async () => {
  setVariables({ HTTP_PROXY: 'http://proxy.test' });
  const command = ['sh', '-c', 'echo $HTTP_PROXY $http_proxy'];
  expect(
    await runProgram({ directory: '/bin', command, environment: {}, input: {}, timeoutMs, signal }),
  ).toEqual({
    ok: true,
    text: 'http://proxy.test http://proxy.test\n',
  });
});

it('a gRPC health check does not use the proxy', async () => {
  const proxy = await useProxy();
  setVariables({ https_proxy: `http://${proxy.address}` });
  const [closed] = await freePorts(1);
  await expect(checkGrpcHealth({ address: `127.0.0.1:${closed}`, service: '' }, signal)).rejects.toThrow();
  expect(proxy.requests).toEqual([]);
});
