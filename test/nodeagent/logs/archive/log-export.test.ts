/** Tests exporting container logs to an OTLP (OpenTelemetry) receiver. */
import { appendFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { VirtualClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { seededRandom } from '../../../../lib/random.ts';
import { logReceiver } from '../../../../nodeagent/flag-values.ts';
import { headersIn, OtlpExport } from '../../../../nodeagent/logs/archive/otlp-export.ts';
import { logPaths } from '../../../../nodeagent/logs/log-files.ts';
import { firstMs, LoggingNode, owner } from './logging-node.ts';

interface LogRecord {
  timeUnixNano: string;
  body: { stringValue: string };
  attributes: { value: { stringValue: string } }[];
}

interface Taken {
  url: string | undefined;
  headers: IncomingHttpHeaders;
  body: { resourceLogs: [{ scopeLogs: [{ logRecords: LogRecord[] }] }] };
}

let directory: string;
let node: LoggingNode;
let receiver: Server;
let taken: Taken[];
let status: () => number;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-test-export-'));
  node = new LoggingNode(directory);
  mkdirSync(dirname(node.path), { recursive: true });
  [taken, status] = [[], () => 204];
  receiver = createServer(async (request, response) => {
    const body = JSON.parse(gunzipSync(await buffer(request)).toString());
    const code = status();
    if (code < 300) taken.push({ url: request.url, headers: request.headers, body });
    response.writeHead(code, { location: '/elsewhere' }).end(code < 300 ? undefined : 'not now');
  });
  await new Promise<void>((resolve) => receiver.listen(0, '127.0.0.1', resolve));
});
afterEach(() => {
  receiver.close().closeAllConnections();
  rmSync(directory, { recursive: true });
});

function destination(headersFile?: string): OtlpExport {
  const url = logReceiver(`http://127.0.0.1:${(receiver.address() as AddressInfo).port}/otlp`, 'log-export');
  const clock = new VirtualClock(firstMs);
  return new OtlpExport({ url, headersFile, node: 'n1', cell: 'prod', clock, logger: silentLogger });
}

const records = (): LogRecord[] => taken.flatMap(({ body }) => body.resourceLogs[0].scopeLogs[0].logRecords);
const lines = (): string[] => records().map(({ body }) => body.stringValue);

it('exports a line with its timestamp and OpenTelemetry resource attributes', async () => {
  const headersFile = join(directory, 'headers');
  writeFileSync(headersFile, '\uFEFF# ours\r\nAuthorization: Bearer a:b\r\n\r\nX-Scope-OrgID : shop \r\n');
  appendFileSync(node.path, '2030-01-01T01:00:00.000000123+01:00 stderr F grüße "you"\n');
  node.records[0]!.task.spec.job = 'web';
  await node.copier(destination(headersFile)).copy();
  const text = (key: string, stringValue: string) => ({ key, value: { stringValue } });
  const attributes = [
    text('service.name', 'web'),
    text('k8s.cluster.name', 'prod'),
    text('k8s.node.name', 'n1'),

    text('k8s.namespace.name', 'default'),
    text('k8s.pod.name', 'web-0-0'),
    text('k8s.pod.uid', owner.uid),
    text('k8s.container.name', 'main'),
    { key: 'k8s.container.restart_count', value: { intValue: 0 } },
  ];
  const logRecords = [
    {
      timeUnixNano: '1893456000000000123',
      observedTimeUnixNano: '1893456000000000000',
      body: { stringValue: 'grüße "you"' },
      attributes: [text('log.iostream', 'stderr')],
    },
  ];
  expect(taken).toEqual([
    {
      url: '/otlp/v1/logs',
      headers: expect.objectContaining({
        'content-type': 'application/json',
        'content-encoding': 'gzip',
        authorization: 'Bearer a:b',
        'x-scope-orgid': 'shop',
      }),
      body: {
        resourceLogs: [{ resource: { attributes }, scopeLogs: [{ scope: { name: 'gantry' }, logRecords }] }],
      },
    },
  ]);
});

it.each([1, 2])(
  'exports every line once, despite rotations, restarts and failed requests (seed %i)',
  async (seed) => {
    const random = seededRandom(seed);
    status = () => [200, 200, 200, 307, 401, 429, 503][Math.floor(random.next() * 7)]!;
    for (let turn = 0; turn < 40; turn++) {
      node.write();
      if (turn % 15 === 14) node.rotate();
      await node
        .copier(destination())
        .copy()
        .catch(() => {});
    }
    node.write('its last words');
    await node.forget();
    status = () => 200;
    await node.copier(destination()).copy();
    expect(lines()).toEqual(node.written);
  },
);

it('permanently rejected lines do not block later ones, and are still archived', async () => {
  node.write('too old');
  status = () => 400;
  await node.copier(destination()).copy();
  node.write('new');
  status = () => 503;
  await expect(node.copier(destination()).copy()).rejects.toThrow(
    /OTLP log receiver at http.* failed: 503 not now/,
  );
  await node.copier().copy();
  status = () => 200;
  await node.copier(destination()).copy();
  expect([lines(), await node.read()]).toEqual([['new'], ['too old', 'new']]);
});

it('joins partial lines, even when split inside a character, and replaces invalid UTF-8', async () => {
  const entry = (tag: string, bytes: number[]) =>
    Buffer.from([...Buffer.from(`2030-01-01T00:00:00Z ${tag} `), ...bytes, 10]);
  const parts = [
    entry('stdout P', [0x61, 0xc3]),
    entry('stderr F', [0xff, 0x1b, 0]),
    entry('stdout F', [0xbc]),
  ];
  appendFileSync(node.path, Buffer.concat(parts));
  await node.copier(destination()).copy();
  expect(lines()).toEqual(['aü', '\ufffd\u001b\u0000']);
});

it('gives identical lines with the same timestamp distinct timestamps', async () => {
  const times = ['05', '05', '05', '01'];
  appendFileSync(node.path, times.map((second) => `2030-01-01T00:00:${second}Z stdout F again\n`).join(''));
  await node.copier(destination()).copy();
  expect(records().map(({ timeUnixNano }) => timeUnixNano.slice(9))).toEqual([
    '5000000000',
    '5000000001',
    '5000000002',
    '1000000000',
  ]);
});

it('exports a long log in bounded requests, and gives lines without a timestamp distinct ones', async () => {
  appendFileSync(node.path, `${'x'.repeat(999)}\n`.repeat(600));
  await node.copier(destination(), 'plain').copy();
  expect([taken.length, lines().length]).toEqual([3, 600]);
  expect(new Set(records().map(({ timeUnixNano }) => timeUnixNano)).size).toBe(600);
});

it('checkpoint files are deleted together with the log of an earlier start', async () => {
  node.write();
  await Promise.all([node.copier().copy(), node.copier(destination()).copy()]);
  const old = await logPaths(node.logDirectory, owner.uid, 'main').olderThan(1);
  expect(old.map((path) => basename(path))).toEqual(['0.log', '0.log.copied', '0.log.exported']);
  expect(readdirSync(dirname(node.path))).toHaveLength(3);
});

it('errors for invalid URLs and headers do not reveal secrets', () => {
  for (const given of ['https://c:4318', 'https://c:4318/', 'https://c:4318/v1/logs'])
    expect(logReceiver(given, 'log-export').href).toBe('https://c:4318/v1/logs');
  for (const given of ['loki:3100', 'ftp://loki', 'https://me:secret@loki'])
    expect(() => logReceiver(given, 'log-export')).toThrow(/^--log-export: must be an http(?!.*secret)/);
  expect(() => headersIn('A: b\nBearer secret\n', 'ours')).toThrow(
    /^ours, line 2: expected an HTTP header(?!.*secret)/,
  );
});
