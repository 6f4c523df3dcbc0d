/**
 * Asks a Git server for its refs on behalf of a sleeping deployer. It runs no git, which could not be held to the
 * outbound guard, and it fetches no content.
 *
 * Invariant: every connection goes to an address that the guard has allowed (design 0064).
 */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { type FileHandle, open, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import type { Advertisement } from '../../../api/kinds/applications/git-refs.ts';
import { LinkedAbort } from '../../../lib/linked-abort.ts';
import { connectOptions } from '../../../lib/outbound/connect-options.ts';
import { endpointOf } from '../../../lib/outbound/route.ts';
import { startInGroup } from '../../../lib/process-group.ts';
import { guardedEndpoint, type Outgoing, sendGuarded } from '../../toolkit/outgoing/outgoing.ts';
import { packetOf, readAdvertisement } from './advertisement.ts';

export interface RefsRequest {
  url: string;
  /** Returns a value of the Secret with the credentials. */
  credential(key: string): string | undefined;
  outgoing: Outgoing;
  signal: AbortSignal;
  /** Receives the size of each chunk of the response, and may throw. */
  onBytes(count: number): void;
}

const maxRedirects = 2;

export const isSsh = (url: string): boolean => !/^(https?|git):\/\//.test(url);

export async function listRefs(request: RefsRequest): Promise<Advertisement> {
  if (isSsh(request.url)) return listOverSsh(request);
  return request.url.startsWith('git:') ? listOverTcp(request) : listOverHttp(request);
}

async function listOverHttp({
  url,
  credential,
  outgoing,
  signal,
  onBytes,
}: RefsRequest): Promise<Advertisement> {
  const password = credential('password');
  const login = Buffer.from(`${credential('username') ?? 'git'}:${password}`).toString('base64');
  // Some servers speak Git's protocol only to a client whose name starts like this.
  const headers = { 'user-agent': 'git/gantry', ...(password ? { authorization: `Basic ${login}` } : {}) };
  let target = new URL(`${url.replace(/\/$/, '')}/info/refs?service=git-upload-pack`);
  for (let redirects = 0; ; redirects++) {
    const response = await sendGuarded(outgoing, target, { headers, signal, ca: credential('ca.crt') });
    try {
      const {
        statusCode,
        headers: { location },
      } = response;
      if (statusCode === 200) return await readAdvertisement(response, onBytes);
      if (location === undefined || redirects === maxRedirects)
        throw new Error(`the server answers with status ${statusCode}`);
      const next = new URL(location, target);
      if (next.origin !== target.origin) throw new Error('the server redirects to another; use that URL');
      target = next;
    } finally {
      response.destroy();
    }
  }
}

async function listOverTcp({ url, outgoing, signal, onBytes }: RefsRequest): Promise<Advertisement> {
  const parsed = new URL(url);
  const endpoint = await guardedEndpoint(
    outgoing,
    { ...endpointOf(parsed), port: Number(parsed.port || 9418) },
    signal,
  );
  const socket = connect({ ...connectOptions, ...endpoint, signal });
  try {
    await once(socket, 'connect');
    // A line break in the path would let the request pass for a command of another protocol.
    socket.write(packetOf(`git-upload-pack ${pathOf(parsed)}\0host=${parsed.host}\0`));
    // The empty packet tells the server that the client wants nothing.
    socket.write('0000');
    return await readAdvertisement(socket, onBytes);
  } finally {
    socket.destroy();
  }
}

function pathOf({ pathname }: URL): string {
  const path = decodeURIComponent(pathname).replace(/^\/~/, '~');
  if (/\p{Cc}/u.test(path)) throw new Error("the URL's path contains a control character");
  return path;
}

function sshPartsOf(url: string): { user: string; host: string; port: number; path: string } {
  if (!url.startsWith('ssh://')) {
    const [, user = '', host = '', path = ''] = /^([^@]*)@([^:]*):(.*)$/.exec(url) ?? [];
    return { user, host, port: 22, path };
  }
  const parsed = new URL(url);
  return {
    user: parsed.username,
    host: endpointOf(parsed).host,
    port: Number(parsed.port || 22),
    path: pathOf(parsed),
  };
}

/** Keeps ssh from using the configuration, keys, agent and security tokens of the controllers' machine. */
const sshOptions = [
  'BatchMode=yes',
  'IdentitiesOnly=yes',
  'IdentityAgent=none',
  'PreferredAuthentications=publickey',
  'PubkeyAcceptedKeyTypes=-sk-*,webauthn-*',
  'StrictHostKeyChecking=yes',
  'GlobalKnownHostsFile=/dev/null',
  'UpdateHostKeys=no',
  'CheckHostIP=no',
];

async function listOverSsh({
  url,
  credential,
  outgoing,
  signal,
  onBytes,
}: RefsRequest): Promise<Advertisement> {
  const { user, host, port, path } = sshPartsOf(url);
  if (!/^\w[\w.-]*$/.test(user)) throw new Error('the URL names no user, as in ssh://git@HOST/PATH');
  if (!/^[\w:][\w.:-]*$/.test(host)) throw new Error("the URL's host is not a name or an IP address");
  const endpoint = await guardedEndpoint(outgoing, { host, port }, signal);
  const listing = new LinkedAbort(signal);
  const files: FileHandle[] = [];
  /** The file has no name by the time it has content, so a killed controller leaves no key behind. */
  const fileOf = async (key: string): Promise<string> => {
    const name = join(tmpdir(), `gantry-ssh-${randomUUID()}`);
    const file = await open(name, 'wx', 0o600);
    files.push(file);
    await rm(name);
    await file.writeFile(`${credential(key)?.replaceAll('\r', '') ?? ''}\n`);
    return `/proc/${process.pid}/fd/${file.fd}`;
  };
  try {
    const options = [
      ...sshOptions,
      `IdentityFile=${await fileOf('ssh-privatekey')}`,
      `UserKnownHostsFile=${await fileOf('known_hosts')}`,
      `HostKeyAlias=${port === 22 ? host : `[${host}]:${port}`}`,
      `User=${user}`,
      `Port=${endpoint.port}`,
    ];
    // Git servers that parse the command themselves expect the quotes.
    const command = `git-upload-pack '${path.replaceAll("'", "'\\''")}'`;
    const args = ['-F', 'none', ...options.map((each) => `-o${each}`), '--', endpoint.host, command];
    const { child: ssh } = startInGroup({ signal: listing.signal, graceMs: 0 }, (group) =>
      execa('ssh', args, {
        ...group,
        cwd: '/',
        input: '0000',
        stderr: 'ignore',
        buffer: false,
        reject: false,
      }),
    );
    const listed = await readAdvertisement(ssh.stdout, onBytes).catch((error: unknown) => error as Error);
    listing.abort();
    const { code } = await ssh;
    if (code === 'ENOENT') throw new Error('the machine of the controllers has no ssh');
    if (listed instanceof Error) throw listed;
    return listed;
  } finally {
    listing.release();
    await Promise.all(files.map((file) => file.close()));
  }
}
