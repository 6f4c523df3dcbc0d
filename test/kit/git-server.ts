/** A Git server, which is git's own HTTP backend, and a working copy that pushes to it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { execa } from 'execa';

export const gitEnvironment = {
  GIT_CONFIG_GLOBAL: '/dev/null',
  GIT_CONFIG_NOSYSTEM: '1',
  GIT_AUTHOR_NAME: 'developer',
  GIT_AUTHOR_EMAIL: 'developer@example.com',
  GIT_COMMITTER_NAME: 'developer',
  GIT_COMMITTER_EMAIL: 'developer@example.com',
};

export class GitServer {
  /** The value of basic authentication that requests need, as `user:password`. */
  login: string | undefined;
  isDown = false;
  readonly directory: string;
  readonly #server: Server = createServer((request, response) => this.#serve(request, response));

  private constructor(directory: string) {
    this.directory = directory;
  }

  /** `host` is the address to listen on. The nodes of a local cluster reach the machine at that of its bridge. */
  static async start(host = '127.0.0.1'): Promise<GitServer> {
    const server = new GitServer(await mkdtemp(join(tmpdir(), 'gantry-test-git-')));
    await once(server.#server.listen(0, host), 'listening');
    return server;
  }

  async stop(): Promise<void> {
    this.#server.close().closeAllConnections();
    await rm(this.directory, { recursive: true, force: true });
  }

  /** Creates an empty repository whose default branch is main. */
  async repository(name: string): Promise<WorkingCopy> {
    const { address, port } = this.#server.address() as AddressInfo;
    const bare = join(this.directory, `${name}.git`);
    const copy = new WorkingCopy(join(this.directory, name), `http://${address}:${port}/${name}.git`);
    await mkdir(copy.directory);
    await copy.git('init', '--bare', '--initial-branch=main', bare);
    await copy.git('init', '--initial-branch=main');
    await copy.git('remote', 'add', 'origin', bare);
    return copy;
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    if (this.isDown) response.writeHead(503).end();
    else serveGit(request, response, this);
  }
}

/** Answers a request for one of the bare repositories in `directory`. */
export function serveGit(
  request: IncomingMessage,
  response: ServerResponse,
  { directory, login }: Pick<GitServer, 'directory' | 'login'>,
): void {
  const { headers, method, url = '' } = request;
  if (login !== undefined && headers.authorization !== `Basic ${btoa(login)}`)
    return void response.writeHead(401, { 'www-authenticate': 'Basic realm="git"' }).end();
  const [path, query = ''] = url.split('?');
  const env = {
    ...gitEnvironment,
    PATH: process.env['PATH'],
    GIT_PROJECT_ROOT: directory,
    GIT_HTTP_EXPORT_ALL: '1',
    GIT_PROTOCOL: String(headers['git-protocol'] ?? ''),
    REMOTE_USER: 'developer',
    REQUEST_METHOD: method,
    PATH_INFO: path,
    QUERY_STRING: query,
    CONTENT_TYPE: headers['content-type'],
    HTTP_CONTENT_ENCODING: headers['content-encoding'] ?? '',
  };
  const backend = spawn('git', ['http-backend'], { env, stdio: ['pipe', 'pipe', 'ignore'] });
  request.pipe(backend.stdin.on('error', () => {}));
  void backend.stdout.toArray().then((chunks) => {
    const output = Buffer.concat(chunks);
    const end = output.indexOf('\r\n\r\n');
    const lines = output.subarray(0, end).toString().split('\r\n');
    const { Status = '200', ...fields } = Object.fromEntries(lines.map((line) => line.split(': ')));
    response.writeHead(Number.parseInt(Status, 10), fields).end(output.subarray(end + 4));
  });
}

export class WorkingCopy {
  readonly directory: string;
  readonly url: string;

  constructor(directory: string, url: string) {
    this.directory = directory;
    this.url = url;
  }

  async git(...args: string[]): Promise<string> {
    return (await execa('git', args, { cwd: this.directory, env: gitEnvironment })).stdout;
  }

  /** Commits the files, of which `undefined` deletes one and an object becomes JSON. Returns the commit's ID. */
  async commit(
    files: Record<string, string | Uint8Array | object | undefined>,
    subject = 'Change',
  ): Promise<string> {
    for (const [name, content] of Object.entries(files)) {
      const path = join(this.directory, name);
      await mkdir(dirname(path), { recursive: true });
      if (content === undefined) await rm(path);
      else
        await writeFile(
          path,
          typeof content === 'string' || content instanceof Uint8Array ? content : JSON.stringify(content),
        );
    }
    await this.git('add', '--all');
    await this.git('commit', '--allow-empty', '--message', subject);
    return this.git('rev-parse', 'HEAD');
  }

  async push(...args: Parameters<WorkingCopy['commit']>): Promise<string> {
    const commit = await this.commit(...args);
    await this.git('push', '--force', 'origin', 'HEAD');
    return commit;
  }
}
