import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../../client/client.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { parseCredentials, parseListenAddress, requestAuthenticator } from '../../../mesos/http/access.ts';
import { addressInfo, hostAndPort } from '../../../mesos/http/address.ts';
import { serveMesos } from '../../../mesos/serve.ts';

const basic = (text: string) => ({ authorization: `Basic ${Buffer.from(text).toString('base64')}` });

describe('a master without credentials', () => {
  const admit = requestAuthenticator(undefined);

  it.each(['127.0.0.1:5050', 'localhost:5050', '[::1]:5050', '127.0.0.2'])(
    'accepts the Host header %s',
    (host) => {
      expect(admit({ host })).toBeUndefined();
    },
  );

  it.each([
    ['for another hostname, as in DNS rebinding', { host: 'evil.example:5050' }],
    ['without a Host header', {}],
    ['from a web page', { host: 'localhost:5050', origin: 'http://localhost:3000' }],
  ])('rejects a request %s', (_how, headers) => {
    expect(() => admit(headers)).toThrow(/accepts only requests that are addressed to a loopback host/);
  });

  it.each(['0.0.0.0:0', '10.0.0.7:5050', '[::]:5050'])('does not listen on %s', async (listen) => {
    const options = { listen, client: {} as Client, logger: silentLogger, namespace: 'default' };
    await expect(serveMesos(options)).rejects.toThrow(/--tls-cert, --tls-key and --credentials/);
  });
});

it('--trust-loopback is refused together with --credentials', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-mesos-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const credentials = join(directory, 'schedulers.txt');
  await writeFile(credentials, 'marathon s3cret');
  const options = { listen: '127.0.0.1:0', client: {} as Client, logger: silentLogger, namespace: 'default' };
  await expect(serveMesos({ ...options, credentials, trustLoopback: true })).rejects.toThrow(
    /only one of them/,
  );
});

it('--operators is refused for a principal without credentials', async () => {
  const options = { listen: '127.0.0.1:0', client: {} as Client, logger: silentLogger, namespace: 'default' };
  await expect(serveMesos({ ...options, operators: 'admin' })).rejects.toThrow(/"admin" has no secret/);
});

describe('credentials', () => {
  const given = parseCredentials('marathon s3cret\n\naurora  pass:word\n');

  it('are parsed in both Mesos formats', () => {
    const text = JSON.stringify({ credentials: [{ principal: 'marathon', secret: 's3cret' }] });
    expect([...parseCredentials(text)]).toEqual([['marathon', 's3cret']]);
    expect([...given]).toEqual([
      ['marathon', 's3cret'],
      ['aurora', 'pass:word'],
    ]);
  });

  it.each(['', 'marathon', 'a b c', '{"credentials":[{"principal":"a"}]}', '{', '{"credentials":1}'])(
    'are rejected if the file contains %j',
    (text) => {
      expect(() => parseCredentials(text)).toThrow(/--credentials/);
    },
  );

  it('authenticate a principal', () => {
    const admit = requestAuthenticator(given);
    expect(admit(basic('marathon:s3cret'))).toBe('marathon');
    expect(admit(basic('aurora:pass:word'))).toBe('aurora');
    for (const headers of [
      {},
      basic('marathon:other'),
      basic('who:s3cret'),
      basic('x'),
      { authorization: 'Bearer x' },
    ])
      expect(() => admit(headers)).toThrow('Unauthorized');
  });
});

describe('a listen address', () => {
  it('consists of an IP address and a port', () => {
    expect(parseListenAddress('127.0.0.1:5050')).toEqual({ host: '127.0.0.1', port: 5050 });
    expect(parseListenAddress('[::1]:0')).toEqual({ host: '::1', port: 0 });
  });

  it.each(['5050', '127.0.0.1', 'example.org:5050', '127.0.0.1:99999', ':5050', '::1:5050'])(
    'cannot be %s',
    (text) => {
      expect(() => parseListenAddress(text)).toThrow(/--listen/);
    },
  );
});

describe("a master's address", () => {
  it('includes the port, and a numeric IP address for old clients', () => {
    expect([hostAndPort('127.0.0.1', 5050), hostAndPort('::1', 5050)]).toEqual([
      '127.0.0.1:5050',
      '[::1]:5050',
    ]);
    expect(addressInfo('127.0.0.1', 5050)).toMatchObject({ ip: 16_777_343, address: { ip: '127.0.0.1' } });
    expect(addressInfo('master1', 5050)).toEqual({
      ip: 0,
      port: 5050,
      hostname: 'master1',
      address: { hostname: 'master1', port: 5050 },
    });
  });
});
