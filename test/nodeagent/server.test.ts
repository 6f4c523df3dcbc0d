import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type RequestOptions, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { Revocations } from '../../api/kinds/access/revocations.ts';
import { readCertificate } from '../../api/meta/certificates/certificate.ts';
import { createCertificateAuthority, issueCertificate, type KeyPair } from '../../api/server/access/pki.ts';
import type { HttpServer } from '../../client/transport/http-server.ts';
import { silentLogger } from '../../lib/logger.ts';
import { AgentServer } from '../../nodeagent/server.ts';
import { StreamServer } from '../../nodeagent/streams/stream-server.ts';
import { record, task, testUid } from '../kit/nodeagent-objects.ts';

interface Answer {
  status: number;
  text: string;
}

const noContainers = () => Promise.reject(new Error('this agent runs no containers'));

function addRoutes(server: HttpServer): void {
  server.get('/images', async () => ({}));
  server.get<{ Params: { digest: string } }>('/blobs/:digest', async ({ params }) => params.digest);
}

describe("the agent's server", () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-agent-server-'));
  const identities = new Map<string, Partial<KeyPair>>([['nobody', {}]]);
  let ca = '';
  let port = 0;
  let server: AgentServer;

  beforeAll(async () => {
    const authority = await createCertificateAuthority();
    const stranger = await createCertificateAuthority();
    ca = authority.certPem;
    const issue = (by: KeyPair, commonName: string, organizations: string[] = []) =>
      issueCertificate(by, { commonName, organizations, hosts: ['127.0.0.1'], usage: 'both', days: 1 });
    const node = await issue(authority, 'system:node:n1', ['system:nodes']);
    identities.set('node', node);
    identities.set('apiserver', await issue(authority, 'system:gantry-apiserver'));
    identities.set('admin', await issue(authority, 'gantry-admin', ['system:masters']));
    identities.set('forged', await issue(stranger, 'system:gantry-apiserver'));
    const log = join(directory, testUid, 'main');
    mkdirSync(log, { recursive: true });
    writeFileSync(join(log, '1.log'), '2030-01-01T00:00:01Z stdout F now\n');
    writeFileSync(join(log, '0.log'), '2030-01-01T00:00:00Z stdout F before\n');
    server = new AgentServer({
      nodeName: 'n1',
      tls: { ca, cert: node.certPem, key: node.keyPem },
      runtime: { logRotation: 'reopen' },
      records: () => [record(task(), {}, { starts: 2, restartCount: 1 })],
      logDirectory: directory,
      parts: [{ serve: addRoutes }],
      streams: new StreamServer({
        records: () => [],
        logDirectory: directory,
        runtime: { logRotation: 'reopen', exec: noContainers, attach: noContainers },
        limits: { perTask: 1, perNode: 1 },
        logger: silentLogger,
      }),
      stats: {
        summary: async () => ({ node: { nodeName: 'n1' } }),
        resourceMetrics: async () => 'resource_scrape_error 1\n',
        containerMetrics: async () => 'machine_cpu_cores 4\n',
        claimMetrics: async () => '',
        probeMetrics: () => '',
      },
      archive: {
        put: async () => {},
        list: async (prefix) => (prefix.startsWith('shop/') ? [`${prefix}0/00000000-1.txt.gz`] : []),
        get: async (name) => gzipSync(`${name}\nlast\n`),
      },
      logger: silentLogger,
    });
    port = await server.listen('127.0.0.1', 0);
  });
  afterAll(async () => {
    await server.close();
    rmSync(directory, { recursive: true });
  });

  function call(path: string, as = 'apiserver', method = 'GET'): Promise<Answer> {
    const { certPem: cert, keyPem: key } = identities.get(as) ?? {};
    const options: RequestOptions = { host: '127.0.0.1', port, path, method, ca, agent: false };
    return new Promise((resolve, reject) => {
      const outgoing = request({ ...options, ...(cert ? { cert, key } : {}) }, (answer) => {
        let text = '';
        answer.on('data', (chunk) => {
          text += chunk;
        });
        answer.on('end', () => resolve({ status: answer.statusCode ?? 0, text }));
        answer.on('error', reject);
      });
      outgoing.on('error', reject).end();
    });
  }

  it('serves archived logs that any node wrote', async () => {
    const of = (namespace: string) => call(`/logs/${namespace}/db-0-0/main?uid=7-7&copied=true&grep=shop`);
    expect(await of('shop')).toEqual({ status: 200, text: 'shop/db-0-0/7-7/main/0/00000000-1.txt.gz\n' });
    expect((await of('other')).status).toBe(404);
    expect((await of('..%2Fshop')).status).toBe(400);
  });

  it.each(['apiserver', 'admin'])('serves the %s', async (who) => {
    expect(await call('/healthz', who)).toEqual({ status: 200, text: 'ok' });
  });

  it('refuses a revoked administrator and closes its open connections', async () => {
    const { certPem: cert = '', keyPem: key } = identities.get('admin') ?? {};
    const open = connect({ host: '127.0.0.1', port, ca, cert, key });
    open.write('GET /healthz HTTP/1.1\r\nHost: n1\r\n\r\n');
    await once(open, 'data');
    const serial = readCertificate(cert).serialNumber;
    const entry = JSON.stringify({ user: 'gantry-admin', serial, revokedAt: '2030-01-01T00:00:00Z' });
    server.revoke(new Revocations({ 'revoked.a': entry }));
    onTestFinished(() => server.revoke(new Revocations()));
    await once(open, 'close');
    expect(await call('/healthz', 'admin')).toEqual({
      status: 401,
      text: expect.stringContaining('revoked'),
    });
    expect((await call('/healthz', 'apiserver')).status).toBe(200);
  });

  it('accepts an exec request from an administrator until the certificate is revoked, and never from a node', async () => {
    const refusalOf = async (who: string): Promise<string> => {
      const { certPem: cert, keyPem: key } = identities.get(who)!;
      const url = `wss://127.0.0.1:${port}/exec/default/gone/main?command=ls`;
      const [error] = await once(new WebSocket(url, ['v5.channel.k8s.io'], { ca, cert, key }), 'error');
      return String(error);
    };
    expect(await refusalOf('admin')).toContain('404');
    expect(await refusalOf('node')).toContain('403');
    const serial = readCertificate(identities.get('admin')?.certPem ?? '').serialNumber;
    const entry = JSON.stringify({ user: 'gantry-admin', serial, revokedAt: '2030-01-01T00:00:00Z' });
    server.revoke(new Revocations({ 'revoked.a': entry }));
    onTestFinished(() => server.revoke(new Revocations()));
    expect(await refusalOf('admin')).toContain('401');
  });

  it('closes a connection that renegotiates, because the client could change its certificate', async () => {
    const { certPem: cert, keyPem: key } = identities.get('node')!;
    const socket = connect({ host: '127.0.0.1', port, ca, cert, key, maxVersion: 'TLSv1.2' });
    onTestFinished(() => void socket.destroy());
    await once(socket, 'secureConnect');
    let response = '';
    socket.on('data', (data) => (response += data)).on('error', () => {});
    const closed = new Promise((resolve) => socket.on('close', resolve));
    socket.renegotiate({}, () => socket.write('GET /healthz HTTP/1.0\r\n\r\n'));
    await closed;
    expect(response).not.toContain('403');
  });

  it('forbids other identities of the same cluster, nodes too', async () => {
    expect((await call('/healthz', 'node')).status).toBe(403);
  });

  it('serves images only to administrators, because the API server calls on behalf of users', async () => {
    expect((await call('/images', 'admin')).status).toBe(200);
    for (const path of ['/images', '/%69mages', '/images/archive?reference=private', '/release'])
      expect((await call(path, 'apiserver')).status).toBe(403);
    expect((await call('/logs/../images', 'apiserver')).status).toBe(404);
  });

  const blob = `/blobs/sha256:${'a'.repeat(64)}`;

  it('serves blobs to a node by digest', async () => {
    expect(await call(blob, 'node')).toEqual({ status: 200, text: blob.slice('/blobs/'.length) });
  });

  it.each([
    ['another verb', blob, 'POST'],
    ['another path', '/images', 'GET'],
    ['no digest', '/blobs/latest', 'GET'],
    ['a path that climbs', '/blobs/../images', 'GET'],
    ['one that climbs another way', '/blobs/..\\images', 'GET'],
    ['one that climbs in disguise', '/blobs/%2e%2e/images', 'GET'],
    ['more than the digest', `${blob}/../../images`, 'GET'],
    ['a query', `${blob}?reference=x`, 'GET'],
  ])('forbids a node any other request: %s', async (_what, path, method) => {
    expect((await call(path, 'node', method)).status).toBe(403);
  });

  it.each(['nobody', 'forged'])('rejects the TLS connection of the %s client', async (who) => {
    await expect(call('/healthz', who)).rejects.toThrow();
  });

  it('serves the log of the current and the previous container start', async () => {
    const path = `/logs/default/web-0-0/main?uid=${testUid}`;
    expect(await call(path)).toEqual({ status: 200, text: 'now\n' });
    expect((await call(`${path}&previous=true`)).text).toBe('before\n');
    expect((await call(`${path}&stream=Stderr`)).text).toBe('');
    expect((await call(`${path}&timestamps=true&tailLines=1`)).text).toBe('2030-01-01T00:00:01Z now\n');
  });

  it.each([
    ['a task that is not here', '/logs/default/gone/main', 404, /not on this node/],
    ['an earlier task of that name', '/logs/default/web-0-0/main?uid=other', 404, /not on this node/],
    [
      "a task's uid under another namespace",
      `/logs/shop/web-0-0/main?uid=${testUid}`,
      404,
      /not on this node/,
    ],
    ["a task's uid under another name", `/logs/default/db-0-0/main?uid=${testUid}`, 404, /not on this node/],
    ['a container it does not have', '/logs/default/web-0-0/side', 404, /no container side/],
    ['a path that climbs', '/logs/default/web-0-0/..%2F..%2Fetc', 404, /no container/],
    ['an invalid number', '/logs/default/web-0-0/main?tailLines=-1', 400, /tailLines/],
    [
      'both sinceSeconds and sinceTime',
      '/logs/default/web-0-0/main?sinceSeconds=1&sinceTime=2030-01-01T00:00:00Z',
      400,
      /only one/,
    ],
    ['an invalid stream', '/logs/default/web-0-0/main?stream=stdin', 400, /must be All, Stdout or Stderr/],
    [
      'the last lines of one stream',
      '/logs/default/web-0-0/main?stream=Stdout&tailLines=1',
      400,
      /tailLines/,
    ],
    ['no path of ours', '/stats/exec', 404, /no such path/],
    ['a broken escape', '/logs/%E0%A4%A/x/y', 400, /path/],
  ])('answers %s with a Status', async (_case, path, status, message) => {
    const answer = await call(path);
    expect(answer.status).toBe(status);
    expect(JSON.parse(answer.text)).toMatchObject({ kind: 'Status', status: 'Failure', code: status });
    expect(JSON.parse(answer.text).message).toMatch(message);
  });

  it('serves agent metrics', async () => {
    const { text } = await call('/metrics');
    expect(text).toContain('gantry_agent_tasks 1\n');
    expect(text).toContain('kubelet_node_name{node="n1"} 1\n');
  });

  it('serves usage statistics, but not to other nodes', async () => {
    expect(JSON.parse((await call('/stats/summary')).text)).toEqual({ node: { nodeName: 'n1' } });
    expect((await call('/metrics/resource')).text).toBe('resource_scrape_error 1\n');
    expect((await call('/metrics/cadvisor')).text).toBe('machine_cpu_cores 4\n');
    expect((await call('/stats/summary', 'node')).status).toBe(403);
    expect((await call('/metrics/resource', 'node')).status).toBe(403);
  });
});
