/**
 * A real API server with TLS and a memory store, and helpers that run the installed kubectl binaries against
 * it.
 */

import { execFileSync } from 'node:child_process';
import { readdirSync, realpathSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import { execa } from 'execa';
import { apiVersionOf } from '../../api/kinds/names.ts';
import { builtinKinds } from '../../api/kinds/registry.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { KeyPair } from '../../api/server/access/pki.ts';
import { collectionPath } from '../../client/resource-path.ts';
import { TestServer } from '../api/server/test-server.ts';
import { Lines } from './lines.ts';
import { measuredAgents } from './measured-agents.ts';
import { howToInstall, type Prerequisite } from './prerequisites.ts';
import { type Run, type RunOptions, Shell } from './shell.ts';
import { testAuthority } from './test-authority.ts';

/** Long enough that only a hung kubectl times out, even on a busy machine. */
const timeoutSeconds = 60;

export class KubectlServer {
  readonly #server: TestServer;
  readonly directory: string;
  readonly #idle: Shell[] = [];

  private constructor(server: TestServer, directory: string) {
    this.#server = server;
    this.directory = directory;
  }

  static async start(): Promise<KubectlServer> {
    const { authority, serving, admin } = await testAuthority();
    const server: TestServer = await TestServer.start({ nodeClient: measuredAgents(() => uidsOf(server)) });
    const { port } = await server.server.listen({
      addresses: ['127.0.0.1'],
      port: 0,
      tls: { cert: serving.certPem, key: serving.keyPem, clientCa: authority.certPem },
    });
    const directory = await mkdtemp(join(tmpdir(), 'gantry-kubectl-'));
    await writeFile(join(directory, 'kubeconfig'), kubeconfig(port, authority, admin));
    return new KubectlServer(server, directory);
  }

  async close(): Promise<void> {
    for (const shell of this.#idle) shell.end();
    await this.#server.close();
    await rm(this.directory, { recursive: true, force: true });
  }

  /** Writes a manifest and returns its path. */
  async manifest(name: string, content: object): Promise<string> {
    const file = join(this.directory, `${name}.json`);
    await writeFile(file, JSON.stringify(content));
    return file;
  }

  /** Creates an object directly through the API, which is about fifty times cheaper than starting kubectl. */
  async create(object: AnyObject, namespace?: string): Promise<void> {
    const kind = builtinKinds.find(
      (known) => known.kind === object.kind && apiVersionOf(known) === object.apiVersion,
    );
    if (!kind) throw new Error(`there is no ${object.kind} in ${object.apiVersion}`);
    const { status, body } = await this.#server.post(collectionPath(kind, namespace), object);
    if (status !== 201) throw new Error(`${object.kind} not created: ${JSON.stringify(body)}`);
  }

  run(binary: string, ...args: string[]): Promise<Run> {
    return this.runWith({}, binary, ...args);
  }

  async runWith({ input, env }: RunOptions, binary: string, ...args: string[]): Promise<Run> {
    const shell = this.#idle.pop() ?? new Shell();
    const words = ['timeout', `${timeoutSeconds}`, binary, ...this.#flags(binary), ...args];
    // Disable Go's garbage collector: it takes a sixth of the CPU time of such a short-lived process.
    const run = await shell.run(words, { ...(input && { input }), env: { GOGC: 'off', ...env } });
    this.#idle.push(shell);
    return run;
  }

  /** Starts a long-running kubectl and returns its output lines. */
  lines(binary: string, ...args: string[]): Lines {
    return new Lines(
      execa(binary, [...this.#flags(binary), ...args], { reject: false, timeout: timeoutSeconds * 1000 }),
    );
  }

  #flags(binary: string): string[] {
    const cache = join(this.directory, 'cache', basename(binary));
    return ['--kubeconfig', join(this.directory, 'kubeconfig'), '--cache-dir', cache];
  }
}

/** Returns the UIDs of all tasks. Every fake agent in these tests reports metrics for all of them. */
async function uidsOf(server: TestServer): Promise<string[]> {
  const { body } = await server.get('/apis/gantry.dev/v1/tasks');
  return body.items.map(({ metadata }: { metadata: { uid: string } }) => metadata.uid);
}

function kubeconfig(port: number, authority: KeyPair, admin: KeyPair): string {
  const base64 = (text: string): string => Buffer.from(text).toString('base64');
  return JSON.stringify({
    apiVersion: 'v1',
    kind: 'Config',
    'current-context': 'gantry',
    contexts: [{ name: 'gantry', context: { cluster: 'gantry', user: 'admin' } }],
    clusters: [
      {
        name: 'gantry',
        cluster: {
          server: `https://127.0.0.1:${port}`,
          'certificate-authority-data': base64(authority.certPem),
        },
      },
    ],
    users: [
      {
        name: 'admin',
        user: {
          'client-certificate-data': base64(admin.certPem),
          'client-key-data': base64(admin.keyPem),
        },
      },
    ],
  });
}

/**
 * Returns the kubectl binaries in PATH order. For each `kubectl`, returns the `kubectl.1.NN` files next to
 * it, oldest first, or `kubectl` itself if there are none.
 */
export function kubectls(): string[] {
  const plain = (process.env['PATH'] ?? '')
    .split(delimiter)
    .filter((directory) => readable(directory).includes('kubectl'))
    .map((directory) => realpathSync(join(directory, 'kubectl')));
  if (plain.length === 0) throw new Error('these tests need kubectl on the PATH');
  return [...new Set(plain)].flatMap(withVersions);
}

function withVersions(plain: string): string[] {
  const directory = dirname(plain);
  const versioned = readable(directory).filter((name) => /^kubectl\.1\.\d+$/.test(name));
  const minor = (name: string): number => Number(name.split('.').at(-1));
  const sorted = versioned.sort((left, right) => minor(left) - minor(right));
  return sorted.length > 0 ? sorted.map((name) => join(directory, name)) : [plain];
}

/**
 * All commands are supported from this minor version on. For older versions (Debian ships 1.20), only the
 * basic ones are.
 */
const oldestPromised = 27;

/** Returns the binaries of `kubectls()` that are fully supported. May be empty. */
export function supportedKubectlBinaries(): string[] {
  return kubectls().filter((binary) => minorVersionOf(binary) >= oldestPromised);
}

export function supportedKubectl(): Prerequisite {
  return {
    isMet: supportedKubectlBinaries().length > 0,
    reason: `no kubectl 1.${oldestPromised} or newer is on the PATH; ${howToInstall}`,
  };
}

/** Returns the minor version, from the file name if possible, because starting kubectl takes about 100 ms. */
function minorVersionOf(binary: string): number {
  const named = /kubectl\.1\.(\d+)$/.exec(binary)?.[1];
  if (named) return Number(named);
  const output = execFileSync(binary, ['version', '--client', '-o', 'json'], { encoding: 'utf8' });
  return Number(/"gitVersion": "v1\.(\d+)/.exec(output)?.[1]);
}

function readable(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}

/** Returns the version of the binary, such as `1.33`. */
export async function versionOf(binary: string): Promise<string> {
  const { stdout } = await execa(binary, ['version', '--client', '-o', 'json']);
  const version = /"gitVersion": "v(\d+\.\d+)/.exec(stdout)?.[1];
  if (version === undefined) throw new Error(`${binary} does not say which version it is`);
  return version;
}
