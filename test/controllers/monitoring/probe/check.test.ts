/** Tests HTTP, TCP and DNS probes against servers that the test starts. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:net';
import { decode, encode } from 'dns-packet';
import { expect, onTestFinished, test } from 'vitest';
import type { Probe } from '../../../../api/kinds/resources.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { createCertificateAuthority, issueCertificate } from '../../../../api/server/access/pki.ts';
import { runCheck } from '../../../../controllers/monitoring/probe/check.ts';
import { outgoing } from '../../../../controllers/toolkit/outgoing/outgoing.ts';
import { addressRanges } from '../../../../lib/address-guard.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { listening } from '../../../kit/listening.ts';
import { plainCaches } from '../../../kit/plain-caches.ts';

const signal = new AbortController().signal;
const usual = { periodSeconds: 30, timeoutSeconds: 20, failureThreshold: 2, certificateDays: 14 };

function runProbe(asked: Partial<Probe['spec']>, allowed = addressRanges('127.0.0.1')) {
  const spec = { ...usual, ...asked };
  const way = outgoing({ namespace: 'default', allowed }, plainCaches([]));
  return runCheck(spec, { outgoing: way, clock: systemClock, signal });
}

test('an HTTP probe succeeds with the expected status and text, including after a redirect', async () => {
  const address = await listening(({ url }, response) => {
    if (url === '/moved') response.writeHead(302, { location: '/' });
    else if (url === '/broken') response.writeHead(500);
    response.end('all is well');
  });
  const page = (path: string, more: object = {}) =>
    runProbe({ http: { url: `http://${address}${path}`, ...more } });
  expect(await page('/')).toMatchObject({ isSuccess: true });
  expect(await page('/moved', { text: 'is well' })).toMatchObject({ isSuccess: true });
  expect(await page('/moved', { status: 302 })).toMatchObject({ isSuccess: true });
  expect(await page('/', { text: 'on fire' })).toMatchObject({
    message: 'the response body does not contain "on fire"',
  });
  expect(await page('/broken')).toMatchObject({
    isSuccess: false,
    message: 'the target responded with HTTP 500',
  });
});

test('a redirect is followed only if its target is allowed', async () => {
  let calls = 0;
  const inner = await listening((_request, response) => void response.end(String(calls++)));
  const address = await listening((_request, response) => {
    response.writeHead(302, { location: `http://${inner}/` }).end();
  });
  const targetOf = (_host: string, port: number): undefined => {
    if (inner.endsWith(`:${port}`)) throw new ApiError('Forbidden', 'destination not allowed');
  };
  const way = { ...outgoing({ namespace: 'default' }, plainCaches([])), targetOf };
  const spec = { ...usual, http: { url: `http://${address}` } };
  const answer = await runCheck(spec, { outgoing: way, clock: systemClock, signal });
  expect(answer).toMatchObject({ isSuccess: false, message: 'destination not allowed' });
  expect(calls).toBe(0);
});

test('an HTTPS probe verifies certificates and reports the earliest expiry', async () => {
  const authority = await createCertificateAuthority();
  const pages = async (days: number, location?: string): Promise<string> => {
    const wanted = { commonName: 'a', hosts: ['127.0.0.1'], usage: 'server' as const, days };
    const { certPem, keyPem } = await issueCertificate(authority, wanted);
    return listening(
      (_request, response) =>
        void response.writeHead(location ? 302 : 200, location ? { location } : {}).end(),
      {
        cert: certPem,
        key: keyPem,
      },
    );
  };
  const last = await pages(9);
  const caBundle = Buffer.from(authority.certPem).toString('base64');
  const good = await runProbe({ http: { url: `https://${await pages(5, `https://${last}`)}`, caBundle } });
  expect(good.isSuccess).toBe(true);
  expect(Math.round((Date.parse(good.certificateEndTime ?? '') - Date.now()) / 86_400_000)).toBe(5);
  expect(await runProbe({ http: { url: `https://${last}` } })).toMatchObject({ isSuccess: false });
});

test('a TCP probe succeeds if the port accepts connections', async () => {
  const server = createServer((socket) => socket.destroy());
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  expect(await runProbe({ tcp: { host: '127.0.0.1', port } })).toMatchObject({ isSuccess: true });
  const refused = await runProbe({ tcp: { host: '127.0.0.1', port } }, addressRanges('10.0.0.1'));
  expect(refused.message).toContain('destination not allowed');
  const nowhere = { ...outgoing({ namespace: 'default', lookup: async () => [] }, plainCaches([])) };
  const spec = { ...usual, tcp: { host: 'nowhere.example', port } };
  const answer = await runCheck(spec, { outgoing: nowhere, clock: systemClock, signal });
  expect(answer.message).toContain('nowhere.example has no address');
});

test('a DNS probe succeeds with the expected answer', async () => {
  const socket = createSocket('udp4');
  onTestFinished(() => void socket.close());
  socket.on('message', (message, { port, address }) => {
    const { id = 0, questions = [] } = decode(message);
    const [{ name = '' } = {}] = questions;
    const data = ['a', 'b', 'c'].map((each) => each.repeat(250));
    const known = {
      'web.example': [{ type: 'A' as const, name, ttl: 1, data: '10.0.0.9' }],
      'long.example': [{ type: 'TXT' as const, name, ttl: 1, data }],
    };
    const answers = Object.entries(known).find(([each]) => each === name)?.[1] ?? [];
    socket.send(encode({ type: 'response', id, questions, answers }), port, address);
  });
  socket.bind(0, '127.0.0.1');
  await once(socket, 'listening');
  const server = `127.0.0.1:${socket.address().port}`;
  const look = (name: string, answer: string) => runProbe({ dns: { name, type: 'A', answer, server } });
  expect(await look('web.example', '10.0.0.9')).toMatchObject({ isSuccess: true });
  expect(await look('web.example', '10.0.0.8')).toMatchObject({
    message: 'the DNS lookup returned 10.0.0.9, expected 10.0.0.8',
  });
  expect(await look('other.example', '10.0.0.9')).toMatchObject({ isSuccess: false });
  const long = await runProbe({ dns: { name: 'long.example', type: 'TXT', answer: 'v=spf1', server } });
  expect(long.message).toMatch(/^…b+c+, expected v=spf1$/);
});
