/**
 * A real API server in a separate process, with TLS and generated certificates. Tests can query its memory
 * usage and the longest time its event loop was blocked.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import type https from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { createTokenKey, issueCertificate, type KeyPair } from '../../api/server/access/pki.ts';
import { builtScript } from '../e2e/built-command.ts';
import type { LoopReport } from './event-loop-monitor.ts';
import { adminAgent, send, type TestAuthority, testAuthority } from './test-authority.ts';

const root = new URL('../../', import.meta.url).pathname;

/** The flags for Node.js that `report()` needs. */
export const monitorFlags = ['--import', join(root, 'test/kit/event-loop-monitor.ts')];

export interface ProcessResponse {
  status: number;
  body: string;
}

export interface ProcessRequest {
  method?: string;
  path: string;
  body?: string | Buffer;
  headers?: Record<string, string>;
}

export class ApiServerProcess {
  readonly port: number;
  readonly authority: KeyPair;
  readonly admin: KeyPair;
  readonly #child: ChildProcess;
  readonly #directory: string;
  readonly #agent: https.Agent;

  private constructor(
    child: ChildProcess,
    {
      port,
      authority,
      admin,
      directory,
    }: { port: number; authority: KeyPair; admin: KeyPair; directory: string },
  ) {
    this.#child = child;
    this.#directory = directory;
    this.port = port;
    this.authority = authority;
    this.admin = admin;
    this.#agent = adminAgent({ authority, admin });
  }

  /**
   * Starts the server on a memory store. `flags` are appended to its required flags, and `nodeFlags` are
   * passed to Node.js.
   */
  static async start(
    flags: readonly string[] = [],
    nodeFlags: readonly string[] = [],
  ): Promise<ApiServerProcess> {
    const directory = await mkdtemp(join(tmpdir(), 'gantry-apiserver-'));
    const { authority, serving, admin } = await testAuthority();
    await writePki(directory, { authority, serving });
    const child = spawn(
      process.execPath,
      [
        ...nodeFlags,
        ...[builtScript('api/server/main'), '--store', 'memory', '--port', '0', '--pki-dir', directory],
        ...flags,
      ],
      { cwd: root, stdio: ['ignore', 'pipe', 'inherit', 'ipc'] },
    );
    const port = await listeningPort(child);
    return new ApiServerProcess(child, { port, authority, admin, directory });
  }

  get alive(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  get pid(): number {
    return this.#child.pid!;
  }

  /** Returns the measurements since the previous report. */
  async report(): Promise<LoopReport> {
    this.#child.send('report');
    const [report] = (await once(this.#child, 'message')) as [LoopReport];
    return report;
  }

  async request({ method = 'GET', path, body, headers = {} }: ProcessRequest): Promise<ProcessResponse> {
    const type = body === undefined ? {} : { 'content-type': 'application/json' };
    const options = { port: this.port, method, path, agent: this.#agent, headers: { ...type, ...headers } };
    const response = await send(options, body);
    return { status: response.statusCode ?? 0, body: await text(response) };
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    if (this.alive) {
      this.#child.kill('SIGTERM');
      await once(this.#child, 'exit');
    }
    await rm(this.#directory, { recursive: true, force: true });
  }
}

export async function writePki(
  directory: string,
  { authority, serving }: Pick<TestAuthority, 'authority' | 'serving'>,
): Promise<void> {
  const client = await issueCertificate(authority, {
    commonName: 'system:gantry-apiserver',
    usage: 'client',
    days: 1,
  });
  const files = {
    'ca.crt': authority.certPem,
    'ca.key': authority.keyPem,
    'apiserver.crt': serving.certPem,
    'apiserver.key': serving.keyPem,
    'sa.key': createTokenKey(),
    'apiserver-client.crt': client.certPem,
    'apiserver-client.key': client.keyPem,
  };
  for (const [name, content] of Object.entries(files)) await writeFile(join(directory, name), content);
}

async function listeningPort({ stdout }: ChildProcess): Promise<number> {
  for await (const line of createInterface({ input: stdout! })) {
    const { port } = JSON.parse(line) as { port?: number };
    if (port !== undefined) {
      stdout!.resume();
      return port;
    }
  }
  throw new Error('the API server ended before it listened');
}
