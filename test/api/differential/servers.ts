/** Starts Gantry's API server and the real kube-apiserver, and sends requests to them over HTTPS as the same user. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import type https from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { TestEtcd } from '../../kit/etcd.ts';
import { eventually } from '../../kit/eventually.ts';
import { freePorts } from '../../kit/free-port.ts';
import { adminAgent, send, type TestAuthority } from '../../kit/test-authority.ts';
import { TestServer } from '../server/test-server.ts';

/** Untyped JSON, because the test treats all kinds alike. */
export type Json = ReturnType<typeof JSON.parse>;

export interface Request {
  method: string;
  path: string;
  /** A Buffer is sent as it is, and any other value as JSON. */
  body?: unknown;
  contentType?: string;
  accept?: string;
  /** The user to impersonate. */
  as?: string;
}

export interface Response {
  status: number;
  contentType: string;
  bytes: Buffer;
  /** The parsed body, if it is JSON. */
  body: Json;
}

export class Server {
  readonly port: number;
  readonly #agent: https.Agent;
  readonly #stop: () => Promise<void>;

  constructor(port: number, keys: TestAuthority, stop: () => Promise<void>) {
    this.port = port;
    this.#agent = adminAgent(keys);
    this.#stop = stop;
  }

  /** Resolves when the headers of the response arrive. */
  open({ method, path, body, contentType, accept, as }: Request): Promise<IncomingMessage> {
    const bytes = body === undefined || Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body));
    const headers = {
      'user-agent': 'differential-test/1',
      accept: accept ?? 'application/json',
      ...(as && { 'impersonate-user': as }),
      ...(bytes && { 'content-type': contentType ?? 'application/json', 'content-length': bytes.length }),
    };
    return send({ port: this.port, agent: this.#agent, method, path, headers }, bytes);
  }

  async send(request: Request): Promise<Response> {
    const response = await this.open(request);
    const bytes = await buffer(response);
    const contentType = response.headers['content-type'] ?? '';
    const body = contentType.startsWith('application/json') ? JSON.parse(bytes.toString()) : undefined;
    return { status: response.statusCode!, contentType, bytes, body };
  }

  get(path: string): Promise<Response> {
    return this.send({ method: 'GET', path });
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    await this.#stop();
  }
}

export interface Servers {
  kubernetes: Server;
  gantry: Server;
}

export async function startGantry(keys: TestAuthority): Promise<Server> {
  const running = await TestServer.start();
  const tls = { cert: keys.serving.certPem, key: keys.serving.keyPem, clientCa: keys.authority.certPem };
  const { port } = await running.server.listen({ addresses: ['127.0.0.1'], port: 0, tls });
  return new Server(port, keys, () => running.close());
}

/** Starts kube-apiserver with its default admission plugins, on its own etcd and without controllers. */
export async function startKubernetes(keys: TestAuthority): Promise<Server> {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-kube-apiserver-'));
  const files = {
    'ca.crt': keys.authority.certPem,
    'serving.crt': keys.serving.certPem,
    'serving.key': keys.serving.keyPem,
  };
  for (const [name, content] of Object.entries(files)) await writeFile(join(directory, name), content);
  const etcd = await TestEtcd.start();
  const [port] = await freePorts(1);
  const flags = [
    `--etcd-servers=http://${etcd.endpoint}`,
    `--secure-port=${port}`,
    '--bind-address=127.0.0.1',
    '--advertise-address=127.0.0.1',
    '--endpoint-reconciler-type=none',
    '--tls-cert-file=serving.crt',
    '--tls-private-key-file=serving.key',
    '--client-ca-file=ca.crt',
    '--authorization-mode=Node,RBAC',
    '--allow-privileged',
    '--feature-gates=MutatingAdmissionPolicy=true',
    '--runtime-config=admissionregistration.k8s.io/v1beta1=true,admissionregistration.k8s.io/v1alpha1=true',
    '--service-account-issuer=https://kubernetes.default.svc.cluster.local',
    '--service-account-key-file=serving.crt',
    '--service-account-signing-key-file=serving.key',
    '--service-cluster-ip-range=10.96.0.0/16',
  ];
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', 'kube-apiserver', ...flags], {
    cwd: directory,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let log = '';
  child.stderr.on('data', (text) => {
    log = (log + text).slice(-2000);
  });
  const exited = once(child, 'exit');
  const server = new Server(port!, keys, async () => {
    child.kill('SIGKILL');
    await exited;
    await etcd.stop();
    await rm(directory, { recursive: true, force: true });
  });
  const isReady = async () => (await server.get('/readyz').catch(() => undefined))?.status === 200;
  await eventually('kube-apiserver is ready', async () => child.exitCode !== null || (await isReady()));
  if (child.exitCode === null) return server;
  await server.stop();
  throw new Error(`kube-apiserver ended:\n${log}`);
}
