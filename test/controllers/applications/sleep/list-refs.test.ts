/** Compares the controllers' list of refs with that of git, on git's own servers and OpenSSH. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer as httpServer } from 'node:http';
import { createServer as httpsServer } from 'node:https';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { GitSource } from '../../../../api/kinds/applications/application-shapes.ts';
import type { Caches } from '../../../../client/controller.ts';
import {
  headsOf,
  packetOf,
  readAdvertisement,
} from '../../../../controllers/applications/sleep/advertisement.ts';
import { listRefs } from '../../../../controllers/applications/sleep/list-refs.ts';
import { outgoing } from '../../../../controllers/toolkit/outgoing/outgoing.ts';
import { addressRanges } from '../../../../lib/address-guard.ts';
import type { AppAccess } from '../../../../operations/apps/app-access.ts';
import { GitRepository } from '../../../../operations/apps/deployer/git-repository.ts';
import { tool } from '../../../e2e/programs/installed.ts';
import { GitServer, gitEnvironment, serveGit, type WorkingCopy } from '../../../kit/git-server.ts';
import { needs, program, root } from '../../../kit/prerequisites.ts';
import { privateCa } from '../../../kit/private-ca.ts';

const sshd = tool('openssh/bin/sshd', 'ci');
const env = { PATH: process.env['PATH'], ...gitEnvironment };
const noObjects = { cache: () => ({ list: () => [], get: () => undefined }) } as unknown as Caches;

let server: GitServer;
let git: WorkingCopy;
let head: string;

beforeAll(async () => {
  server = await GitServer.start();
  git = await server.repository('shop');
  head = await git.push({ a: '1' });
  await git.git('tag', '--annotate', '--message=v1', 'v1');
  await git.git('push', 'origin', 'v1', 'main:feature/ü', 'main:refs/pull/1/head');
});
afterAll(() => server.stop());

/** Every name resolves to the test's own servers, which the guard allows unless `allowed` says otherwise. */
function list(url: string, credentials: Record<string, string> = {}, allowed = '127.0.0.1/32') {
  const lookup = async () => [{ address: '127.0.0.1', family: 4 }];
  return listRefs({
    url,
    credential: (key) => credentials[key],
    outgoing: outgoing({ namespace: 'default', allowed: addressRanges(allowed), lookup }, noObjects),
    signal: AbortSignal.timeout(20_000),
    onBytes() {},
  });
}

async function listen(each: Server): Promise<number> {
  await once(each.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void each.close());
  return (each.address() as AddressInfo).port;
}

/** Runs the program for each connection, as inetd does. */
const inetd = (command: string, ...args: string[]) =>
  listen(
    createServer({ pauseOnConnect: true }, (socket) =>
      spawn(command, args, { env, stdio: [socket, socket, 'ignore'] }).on('exit', () => socket.destroy()),
    ),
  );

test.each([undefined, 'main', 'v1', 'refs/tags/v1', 'feature/ü'])(
  'the ref %s gives the commits that the deployer sees',
  async (ref) => {
    const access = { signal: new AbortController().signal } as AppAccess;
    const seen = await new GitRepository(server.directory, env).listRefs(access, {
      url: git.url,
      ref,
    } as GitSource);
    expect(headsOf(await list(git.url), ref)).toEqual({ followed: seen.followed, branches: seen.branches });
  },
);

test('refs are listed over HTTPS with a login and a private CA, and a redirect is followed only on the same server', async () => {
  const { ca, tls } = await privateCa(['git.example']);
  const port = await listen(
    httpsServer(tls, (request, response) => {
      const [, name, rest] = /^\/([^/]+)(.*)/.exec(request.url!)!;
      if (name === 'shop.git') serveGit(request, response, { directory: server.directory, login: 'git:one' });
      else response.writeHead(301, { location: `${name === 'shop' ? '/shop.git' : git.url}${rest}` }).end();
    }),
  );
  const [base, login] = [`https://git.example:${port}`, { 'ca.crt': ca, password: 'one' }];
  expect((await list(`${base}/shop`, login)).commits.get('refs/tags/v1')).toBe(head);
  await expect(list(`${base}/moved`, login)).rejects.toThrow('redirects to another');
  await expect(list(`${base}/shop.git`, { 'ca.crt': ca })).rejects.toThrow('status 401');
  await expect(list(`${base}/shop.git`, { password: 'one' })).rejects.toThrow('certificate');
});

test("refs are listed over Git's own protocol", async () => {
  const port = await inetd('git', 'daemon', '--inetd', '--export-all', `--base-path=${server.directory}`);
  expect(headsOf(await list(`git://git.example:${port}/shop.git`), undefined)?.followed.commit).toBe(head);
  await expect(list(`git://git.example:${port}/a%0Ab`)).rejects.toThrow('control character');
});

const withSshd = { tags: ['ci'], ...needs(root, sshd, program('ssh')) };

test('refs are listed over SSH, only from a known host', withSshd, async () => {
  const file = (name: string) => join(server.directory, name);
  for (const name of ['host', 'user'])
    await execa('ssh-keygen', ['-t', 'ed25519', '-N', '', '-f', file(name)]);
  await writeFile(file('passwd'), `git:x:1000:1000::${server.directory}:/bin/sh\n`);
  // As an ordinary user in namespaces of its own, sshd needs no account on this machine.
  const port = await inetd(
    'unshare',
    '--mount',
    'sh',
    '-c',
    `mount --bind ${file('passwd')} /etc/passwd && exec unshare --map-user=1000 --map-group=1000 "$@"`,
    'sh',
    ...[sshd.path, '-i', '-f', '/dev/null', '-h', file('host'), '-oStrictModes=no'],
    `-oAuthorizedKeysFile=${file('user.pub')}`,
  );
  const login = async (hostKey: string) => ({
    'ssh-privatekey': await readFile(file('user'), 'utf8'),
    known_hosts: `[git.example]:${port} ${await readFile(file(hostKey), 'utf8')}`,
  });
  const url = `ssh://git@git.example:${port}${file('shop.git')}`;
  expect(headsOf(await list(url, await login('host.pub')), 'v1')?.followed.commit).toBe(head);
  await expect(list(url, await login('user.pub'))).rejects.toThrow('ended the connection');
});

test.each(['http://', 'git://', 'ssh://git@'])(
  'no connection is made for %s to an address that the guard forbids',
  async (scheme) => {
    let connections = 0;
    const port = await listen(httpServer().on('connection', () => connections++));
    for (const host of ['127.0.0.1', 'git.example'])
      await expect(list(`${scheme}${host}:${port}/a.git`, {}, '192.0.2.0/24')).rejects.toThrow('loopback');
    expect(connections).toBe(0);
  },
);

test('a list is read in chunks of any size, and an endless or foreign one is refused', async () => {
  const line = Buffer.from(packetOf(`${head} refs/heads/main\n`));
  const read = (chunks: Iterable<Buffer>) => readAdvertisement(Readable.from(chunks), () => {});
  const bytes = [...Buffer.from(`${packetOf('# service=git-upload-pack\n')}0000${line}0000`)];
  expect([...(await read(bytes.map((byte) => Buffer.of(byte)))).commits]).toEqual([
    ['refs/heads/main', head],
  ]);
  const endless = function* () {
    for (;;) yield Buffer.concat(Array(1000).fill(line));
  };
  await expect(read(endless())).rejects.toThrow('larger than 2 MiB');
  await expect(read([Buffer.from('<html>private')])).rejects.toThrow(
    /^the server does not answer with a list/,
  );
});
