/**
 * The cluster that the simulated machines talk to: a real API server with TLS, and one node with the running task
 * `web-0-0`. In place of an agent, a small server runs the task's commands in a temporary directory.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import WebSocket, { WebSocketServer } from 'ws';
import { Job, Node } from '../../../api/kinds/resources.ts';
import { channel, exitStatus, socketOptions } from '../../../api/meta/streams/stream-channels.ts';
import { issuerOfFlags } from '../../../api/server/access/issuers/issuer-config.ts';
import { TokenIssuers } from '../../../api/server/access/issuers/token-issuers.ts';
import { KeyRing } from '../../../api/server/encryption/key-ring.ts';
import { kubeconfigOf } from '../../../client/access/kubeconfig-file.ts';
import { ChannelSocket } from '../../../client/transport/channel-socket.ts';
import { systemClock } from '../../../lib/clock.ts';
import { ignore, silentLogger } from '../../../lib/logger.ts';
import { TestServer } from '../../api/server/test-server.ts';
import { ControlPlane } from '../../controllers/control-plane.ts';
import { eventually } from '../../kit/eventually.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import type { TestAuthority } from '../../kit/test-authority.ts';
import { clientId, type TokenProvider } from '../../kit/token-provider.ts';

export type Cluster = Awaited<ReturnType<typeof startCluster>>;

export async function startCluster({ authority, serving, admin }: TestAuthority, provider: TokenProvider) {
  const [ca, tls] = [authority.certPem, { cert: serving.certPem, key: serving.keyPem }];
  const taskDirectory = scratchPath('gantry-task-');
  mkdirSync(taskDirectory);
  const agent = createServer(tls, async (request, response) => {
    await text(request);
    const image = { name: 'shop:1', names: ['shop:1'], digest: 'sha256:1', sizeBytes: 1, users: [] };
    response.end(`${JSON.stringify({ ...image, store: 'a', items: [image], removed: [], freedBytes: 0 })}\n`);
  });
  new WebSocketServer({ ...socketOptions, server: agent }).on('connection', (socket, { url = '' }) => {
    const command = new URL(url, 'https://agent').searchParams.getAll('command');
    serveCommand(new ChannelSocket(socket, systemClock), command, taskDirectory).catch(ignore);
  });
  await once(agent.listen(0, '127.0.0.1'), 'listening');
  const flags = { oidcSigningAlgs: 'RS256', oidcUsernameClaim: 'sub', oidcUsernamePrefix: '-' };
  const issuer = issuerOfFlags(
    { ...flags, oidcIssuerUrl: provider.url, oidcClientId: clientId },
    provider.ca,
  );
  const server = await TestServer.start({
    issuers: new TokenIssuers([issuer!], { clock: systemClock, logger: silentLogger }),
    secretKeys: new KeyRing({ clock: systemClock }),
    nodeClient: {
      stream: async () =>
        (async function* () {
          yield Buffer.from('listening\n');
        })(),
      async openStream(url, { protocol }) {
        const socket = new WebSocket(url, protocol, { ...socketOptions, ca });
        await new Promise((resolve) => socket.once('open', () => resolve(socket.pause())));
        return socket;
      },
    },
  });
  const listener = { addresses: ['127.0.0.1'], port: 0, tls: { ...tls, clientCa: ca } };
  const { port } = await server.server.listen(listener);
  const plane = ControlPlane.around(server);
  const { client } = plane;
  await plane.addNode('n1');
  const status = {
    addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
    daemonEndpoints: { kubeletEndpoint: { Port: (agent.address() as AddressInfo).port } },
  };
  await client.patch(Node, { name: 'n1' }, { type: 'merge', body: { status } }, { subresource: 'status' });
  plane.startControllers(undefined, { isChosen: (name) => name === 'job' });
  await client.create(Job, {
    metadata: { namespace: 'default', name: 'web' },
    spec: {
      type: 'Service',
      replicas: 1,
      template: { spec: { containers: [{ name: 'main', command: ['serve'] }] } },
    },
  });
  await eventually('the task exists', async () => (await plane.taskNames()).length > 0);
  await plane.report(['web-0-0'], 'Running');
  await eventually(
    'the job is ready',
    async () => (await client.list(Job)).items[0]?.status.readyReplicas === 1,
  );
  await plane.stopControllers();
  const identity = { clientCertificate: admin.certPem, clientKey: admin.keyPem };
  const config = { server: `https://127.0.0.1:${port}`, namespace: 'default', ca };
  return {
    client,
    taskDirectory,
    kubeconfig: kubeconfigOf('office', { ...config, ...identity }),
    async stop() {
      agent.close().closeAllConnections();
      await server.close();
      rmSync(taskDirectory, { recursive: true });
    },
  };
}

async function serveCommand(
  stream: ChannelSocket,
  [program = 'true', ...args]: string[],
  cwd: string,
): Promise<void> {
  const child = spawn(program, args, { cwd });
  child.stdin.on('error', ignore);
  child.stdout.on('data', (bytes: Buffer) => void stream.send(channel.stdout, bytes));
  child.stderr.on('data', (bytes: Buffer) => void stream.send(channel.stderr, bytes));
  child.once('close', async (code) => {
    await stream.send(channel.status, Buffer.from(JSON.stringify(exitStatus(code ?? 1))));
    stream.finish();
  });
  for await (const { channel: number, payload } of stream.frames())
    if (number === channel.stdin) child.stdin.write(payload);
    else if (number === channel.close) child.stdin.end();
}
