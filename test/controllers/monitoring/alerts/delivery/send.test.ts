/** Tests the messages that receivers get, over real connections to servers that the test starts. */
import { once } from 'node:events';
import { type AddressInfo, BlockList, createServer, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import type { Receiver } from '../../../../../api/kinds/alerts/receiver.ts';
import { Secret } from '../../../../../api/kinds/resources.ts';
import { testCluster } from '../../../../../cluster/testing/test-cluster.ts';
import type { AlertMessage } from '../../../../../controllers/monitoring/alerts/delivery/message.ts';
import { send } from '../../../../../controllers/monitoring/alerts/delivery/send.ts';
import { outgoing } from '../../../../../controllers/toolkit/outgoing/outgoing.ts';
import { addressRanges } from '../../../../../lib/address-guard.ts';
import { listening } from '../../../../kit/listening.ts';
import { plainCaches } from '../../../../kit/plain-caches.ts';
import { privateCa } from '../../../../kit/private-ca.ts';

const nasty = 'a <!channel> & "b"\r\nBcc: everybody@example.com';
const alarm = {
  id: 'an-id',
  on: 'Failed',
  kind: 'Job',
  namespace: 'default',
  name: 'report',
  reason: 'Error',
  message: nasty,
  since: '2030-01-01T00:00:00Z',
  command: 'gantry logs job/report',
};
const message: AlertMessage = {
  id: 'an-id',
  title: `report failed: ${nasty}`,
  text: nasty,
  alarms: [alarm],
  more: 0,
};

interface Received {
  url: string;
  headers: Record<string, unknown>;
  body: unknown;
}

async function server(answer = 200, headers: Record<string, string> = {}) {
  const received: Received[] = [];
  const address = await listening((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const { url = '', headers: sent } = request;
      received.push({ url, headers: sent, body: JSON.parse(Buffer.concat(chunks).toString()) });
      response.writeHead(answer, headers).end('what only the control plane may see');
    });
  });
  return { address, received };
}

/** Resolves every name to loopback, so that only the test's own servers are called. */
const lookup = async () => [{ address: '127.0.0.1', family: 4 }];
const loopback = addressRanges('127.0.0.1');
const nothing = new BlockList();

async function sendTo(
  receiver: Receiver,
  {
    secrets = {},
    allowed = loopback,
    objects = [],
  }: { secrets?: object; allowed?: BlockList; objects?: object[] } = {},
) {
  const cluster = await testCluster();
  onTestFinished(() => cluster.stop());
  for (const [key, stringData] of Object.entries(secrets)) {
    const [namespace = '', name = ''] = key.split('/');
    await cluster.client.create(Secret, { metadata: { namespace, name }, stringData });
  }
  const { client } = cluster;
  const signal = new AbortController().signal;
  return send(receiver, message, {
    namespace: 'default',
    client,
    outgoing: outgoing({ namespace: 'default', allowed, lookup }, plainCaches(objects)),
    signal,
    nowMs: Date.parse('2030-01-01T01:00:00Z'),
  });
}

test('a webhook receives text escaped for Slack, the list of alerts, and the headers from its Secret', async () => {
  const { address, received } = await server();
  const secrets = { 'default/hook': { url: `http://${address}/in?x=1`, Authorization: 'Bearer abc\n' } };
  await sendTo({ webhook: { secret: 'hook' } }, { secrets });
  expect(received).toMatchObject([
    {
      url: '/in?x=1',
      headers: {
        authorization: 'Bearer abc',
        'idempotency-key': 'an-id',
        'content-type': 'application/json',
      },
      body: { id: 'an-id', text: expect.stringContaining('a &lt;!channel&gt; &amp; "b"'), alarms: [alarm] },
    },
  ]);
});

test('headers from a Secret cannot inject a second HTTP request', async () => {
  const { address, received } = await server();
  const webhook = { url: `http://${address}`, secret: 'hook' };
  for (const headers of [{ 'X-A': 'b\r\nX-C: d' }, { Host: 'other' }, { 'Content-Length': '3' }])
    await expect(sendTo({ webhook }, { secrets: { 'default/hook': headers } })).rejects.toThrow(
      "in the receiver's Secret",
    );
  await expect(sendTo({ webhook })).rejects.toThrow('Secret default/hook not found');
  expect(received).toEqual([]);
});

test('redirects are not followed, and errors omit the response body', async () => {
  const other = await server();
  const { address } = await server(302, { location: `http://${other.address}/` });
  await expect(sendTo({ webhook: { url: `http://${address}` } })).rejects.toThrow(
    /^the receiver responded with HTTP 302; redirects are not followed$/,
  );
  expect(other.received).toEqual([]);
  const failing = await server(500);
  await expect(sendTo({ webhook: { url: `http://${failing.address}` } })).rejects.toThrow(
    /^the receiver responded with HTTP 500$/,
  );
});

test('requests to loopback, by address or by name, are blocked unless an administrator allows them', async () => {
  const { address, received } = await server();
  for (const host of [address, address.replace('127.0.0.1', 'hook.example')])
    await expect(sendTo({ webhook: { url: `http://${host}` } }, { allowed: nothing })).rejects.toThrow(
      'destination not allowed',
    );
  expect(received).toEqual([]);
});

test('a Service can be addressed by the same DNS names that tasks use', async () => {
  const { address, received } = await server();
  const [host = '', port] = address.split(':');
  const labels = { app: 'inbox' };
  const spec = { selector: labels, ports: [{ port: 80, targetPort: 'http', protocol: 'TCP' }] };
  const service = { kind: 'Service', metadata: { namespace: 'default', name: 'inbox' }, spec };
  const ports = [{ name: 'http', containerPort: Number(port), protocol: 'TCP' }];
  const task = {
    kind: 'Task',
    metadata: { namespace: 'default', name: 'inbox-0-0', labels },
    spec: { containers: [{ name: 'main', ports }] },
    status: { phase: 'Running', hostIP: host },
  };
  const objects = [service, task];
  for (const url of [
    'http://inbox/a',
    'http://inbox.default.svc/b',
    'http://inbox.default.svc.cluster.local:80/c',
    'http://inbox.default.svc.cluster.local./d',
  ])
    await sendTo({ webhook: { url } }, { objects });
  expect(received.map(({ url, headers }) => `${headers['host']}${url}`)).toEqual([
    'inbox/a',
    'inbox.default.svc/b',
    'inbox.default.svc.cluster.local/c',
    'inbox.default.svc.cluster.local./d',
  ]);
  const refused = (url: string, more: object) =>
    expect(sendTo({ webhook: { url } }, { objects, ...more })).rejects;
  await refused('http://inbox:81', {}).toThrow('Service default/inbox does not exist or has no port 81');
  await refused('http://inbox', { objects: [service] }).toThrow('has no ready endpoints');
  await refused('http://inbox', { allowed: nothing }).toThrow('destination not allowed');
});

test('requests to a node are allowed only on ports that a host-network task declares', async () => {
  const spec = {
    selector: { app: 'inbox' },
    ports: [
      ...[80, 81].map((port) => ({ port, targetPort: 8000 + port, protocol: 'TCP' })),
      { port: 8080, targetPort: 9000, protocol: 'TCP' },
    ],
  };
  const metadata = { namespace: 'default', name: 'inbox', labels: { app: 'inbox' } };
  const containers = [{ name: 'main', ports: [{ containerPort: 8080, protocol: 'TCP' }] }];
  const { targetOf, lookupFor } = outgoing(
    { namespace: 'default', lookup: async () => [{ address: '10.0.0.7', family: 4 }] },
    plainCaches([
      { kind: 'Service', metadata, spec },
      {
        kind: 'Task',
        metadata,
        spec: { containers, nodeName: 'n1' },
        status: { phase: 'Running', hostIP: '10.0.0.7' },
      },
      {
        kind: 'Node',
        metadata: { name: 'n1' },
        status: { addresses: [{ type: 'InternalIP', address: '10.0.0.7' }] },
      },
    ]),
  );
  expect(targetOf('inbox', 80)).toMatchObject({ address: '10.0.0.7', port: 8080 });
  expect(() => targetOf('inbox', 81)).toThrow('10.0.0.7 is the address of a machine in the cluster');
  // The task declares the port of the Service, but the connection would go to the target port.
  expect(() => targetOf('inbox', 8080)).toThrow('10.0.0.7 is the address of a machine in the cluster');
  expect(() => targetOf('10.0.0.7', 8081)).toThrow('10.0.0.7 is the address of a machine in the cluster');
  expect(targetOf('10.0.0.7', 8080)).toBeUndefined();
  const addressFor = (port: number) => promisify(lookupFor(port))('shop.example', {});
  expect(await addressFor(8080)).toBe('10.0.0.7');
  await expect(addressFor(8081)).rejects.toThrow('10.0.0.7 is the address of a machine in the cluster');
});

test('a receiver cannot bypass the NetworkPolicy of another namespace', () => {
  const metadata = { namespace: 'vault', name: 'safe', labels: { app: 'safe' } };
  const spec = {
    hostNetwork: false,
    containers: [{ name: 'main', ports: [{ containerPort: 80, protocol: 'TCP' }] }],
  };
  const objects = [
    {
      kind: 'Service',
      metadata,
      spec: { selector: { app: 'safe' }, ports: [{ port: 80, protocol: 'TCP' }] },
    },
    {
      kind: 'Task',
      metadata,
      spec,
      status: { phase: 'Running', hostIP: '10.0.0.7', addresses: ['10.64.0.9'] },
    },
    { kind: 'NetworkPolicy', metadata, spec: { podSelector: {}, policyTypes: ['Ingress'] } },
  ];
  const from = (namespace: string) => outgoing({ namespace }, plainCaches(objects));
  for (const host of ['safe.vault.svc', '10.64.0.9'])
    expect(() => from('default').targetOf(host, 80)).toThrow('blocked by a network policy');
  expect(from('vault').targetOf('safe', 80)).toMatchObject({ address: '10.64.0.9' });
});

test('with --use-cluster-ips, a Service is reached at its cluster IP if all of its endpoints are allowed', () => {
  const metadata = { namespace: 'default', name: 'inbox', labels: { app: 'inbox' } };
  const ports = [{ port: 80, targetPort: 8080, protocol: 'TCP' }];
  const targetWith = (clusterIP: string, endpoint: string) => {
    const objects = [
      { kind: 'Service', metadata, spec: { clusterIP, selector: { app: 'inbox' }, ports } },
      {
        kind: 'Task',
        metadata,
        spec: { hostNetwork: false, containers: [{ name: 'main' }] },
        status: { phase: 'Running', addresses: ['10.64.0.9'] },
      },
      {
        kind: 'EndpointSlice',
        metadata: { ...metadata, labels: { 'kubernetes.io/service-name': 'inbox' } },
        ports: [{ name: '', port: 8080 }],
        endpoints: [{ addresses: [endpoint] }],
      },
      { kind: 'Node', metadata: { name: 'n1' }, status: { addresses: [{ address: '10.0.0.7' }] } },
    ];
    return outgoing({ namespace: 'default', useClusterIps: true }, plainCaches(objects)).targetOf(
      'inbox',
      80,
    );
  };
  expect(targetWith('10.96.0.7', '10.64.0.9')).toMatchObject({ address: '10.96.0.7', port: 80 });
  expect(targetWith('None', '10.64.0.9')).toMatchObject({ address: '10.64.0.9', port: 8080 });
  expect(() => targetWith('10.96.0.7', '10.0.0.7')).toThrow('is the address of a machine in the cluster');
});

test('Alertmanager receives an alert with an expiry time', async () => {
  const { address, received } = await server();
  await sendTo({ alertmanager: { url: `http://${address}/am/` } });
  expect(received).toMatchObject([
    {
      url: '/am/api/v2/alerts',
      body: [
        {
          labels: { alertname: 'JobFailed', namespace: 'default', job: 'report' },
          annotations: { command: 'gantry logs job/report' },
          startsAt: '2030-01-01T00:00:00Z',
          endsAt: '2030-01-02T01:00:00Z',
        },
      ],
    },
  ]);
});

/** Starts a minimal SMTP server, which offers STARTTLS if `tls` is set. Returns its port and the lines that it receives. */
async function mailServer(tls?: { cert: string; key: string }): Promise<{ port: number; lines: string[] }> {
  const lines: string[] = [];
  const serve = (socket: Socket): void => {
    let isData = false;
    let rest = '';
    socket.on('data', (chunk) => {
      const parts = `${rest}${chunk}`.split('\r\n');
      rest = parts.pop() ?? '';
      for (const line of parts) {
        lines.push(line);
        if (isData && line !== '.') continue;
        if (tls && line.startsWith('EHLO'))
          return void socket.write('250-test\r\n250-STARTTLS\r\n250 AUTH PLAIN\r\n');
        if (line.startsWith('AUTH')) return void socket.write('235 ok\r\n');
        if (tls && line === 'STARTTLS') {
          socket.removeAllListeners('data').write('220 go on\r\n');
          return serve(new TLSSocket(socket, { isServer: true, ...tls }));
        }
        const isEnd = line === 'QUIT';
        isData = line === 'DATA';
        const answers: Record<string, string> = {
          DATA: '354 go on',
          QUIT: '221 bye',
          STARTTLS: '502 no',
          'RCPT TO:<nobody@example.com>': '550 no such user',
        };
        socket.write(`${answers[line] ?? '250 ok'}\r\n`);
        if (isEnd) socket.end();
      }
    });
    socket.on('error', () => {});
  };
  const server = createServer((socket) => {
    socket.write('220 test\r\n');
    serve(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { port: (server.address() as AddressInfo).port, lines };
}

test('the message text cannot inject email headers or recipients', async () => {
  const { port, lines } = await mailServer();
  const from = 'Gantry <gantry@example.com>';
  const secrets = { 'kube-system/gantry-mail': { url: `smtp://127.0.0.1:${port}`, from } };
  await sendTo({ email: { to: ['ops@example.com'] } }, { secrets });
  expect(lines.filter((line) => /^(MAIL|RCPT)/.test(line))).toEqual([
    'MAIL FROM:<gantry@example.com>',
    'RCPT TO:<ops@example.com>',
  ]);
  const head = lines.slice(lines.indexOf('DATA') + 1, lines.indexOf('', lines.indexOf('DATA')));
  expect(head.filter((line) => /^bcc/i.test(line))).toEqual([]);
  expect(head).toContain('Message-ID: <an-id@example.com>');
  await expect(sendTo({ email: { to: ['ops@example.com'] } })).rejects.toThrow(
    'Secret kube-system/gantry-mail not found',
  );
});

test.for(['"gantry@example.com"', '"Gantry <gantry@example.com>"', '"Gantry, Ops" <gantry@example.com>'])(
  'the sender may be written as %s',
  async (from) => {
    const { port, lines } = await mailServer();
    await mailVia(`smtp://127.0.0.1:${port}`, { from });
    expect(lines).toContain('MAIL FROM:<gantry@example.com>');
  },
);

test('the SMTP password is not sent to a server without TLS', async () => {
  const { port, lines } = await mailServer();
  const url = `smtp://gantry:secret@127.0.0.1:${port}`;
  const secrets = { 'kube-system/gantry-mail': { url, from: 'gantry@example.com' } };
  await expect(sendTo({ email: { to: ['ops@example.com'] } }, { secrets })).rejects.toThrow('TLS');
  expect(lines.filter((line) => /^(AUTH|MAIL)/.test(line))).toEqual([]);
});

test('rejected recipients are reported when the email reaches the other recipients', async () => {
  const { port } = await mailServer();
  const secrets = {
    'kube-system/gantry-mail': { url: `smtp://127.0.0.1:${port}`, from: 'gantry@example.com' },
  };
  const to = ['ops@example.com', 'nobody@example.com'];
  expect(await sendTo({ email: { to } }, { secrets })).toBe(
    'the mail server rejected these recipients: nobody@example.com',
  );
  await expect(sendTo({ email: { to: to.slice(1) } }, { secrets })).rejects.toThrow('550 no such user');
});

const mailVia = (url: string, more: object = {}) =>
  sendTo(
    { email: { to: ['ops@example.com'] } },
    { secrets: { 'kube-system/gantry-mail': { url, from: 'gantry@example.com', ...more } } },
  );

test('a relay on loopback without a login may have an untrusted certificate', async () => {
  const { port, lines } = await mailServer((await privateCa(['mail.test'])).tls);
  await mailVia(`smtp://127.0.0.1:${port}`);
  expect(lines).toEqual(expect.arrayContaining(['STARTTLS', 'RCPT TO:<ops@example.com>']));
});

test('a password with special characters is sent, but only to a server with a trusted certificate', async () => {
  const company = await privateCa(['127.0.0.1']);
  const { port, lines } = await mailServer(company.tls);
  const logins = () =>
    lines.filter((line) => line.startsWith('AUTH')).map((line) => atob(line.split(' ')[2] ?? ''));
  await expect(mailVia(`smtp://anna:secret@127.0.0.1:${port}`)).rejects.toThrow('certificate');
  await mailVia(`smtp://anna@example.com:12/a+b#c?:@127.0.0.1:${port}`, { 'ca.crt': company.ca });
  company.trust();
  await mailVia(`smtp://anna:a%2Fb%@127.0.0.1:${port}`);
  expect(logins()).toEqual(['\0anna@example.com\0' + '12/a+b#c?:', '\0anna\0a/b%']);
});
