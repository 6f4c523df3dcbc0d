/** Reads the list of refs with which a Git server opens a fetch, in version 0 of Git's protocol (gitprotocol-pack). */
import {
  type Advertisement,
  otherBranches,
  type RemoteHeads,
  refsNamed,
} from '../../../api/kinds/applications/git-refs.ts';

/** About 30,000 refs. */
export const maxAdvertisementBytes = 2 * 1024 ** 2;

export const packetOf = (text: string): string =>
  `${(Buffer.byteLength(text) + 4).toString(16).padStart(4, '0')}${text}`;

/** `onBytes` receives the size of each chunk, and may throw. No error repeats what the server sent. */
export async function readAdvertisement(
  chunks: AsyncIterable<Buffer>,
  onBytes: (count: number) => void,
): Promise<Advertisement> {
  const found: Advertisement = { commits: new Map(), head: 'HEAD' };
  let rest: Buffer = Buffer.alloc(0);
  let bytes = 0;
  let isInHttpHeader = false;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > maxAdvertisementBytes) throw new Error('the list of refs is larger than 2 MiB');
    onBytes(chunk.length);
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 4) {
      const prefix = rest.toString('latin1', 0, 4);
      const length = Number.parseInt(prefix, 16);
      if (!/^[0-9a-f]{4}$/.test(prefix) || (length > 0 && length <= 4)) throw notGit();
      if (length > rest.length) break;
      if (length === 0 && !isInHttpHeader) return found;
      const line = rest.toString('utf8', 4, length);
      isInHttpHeader = bytes === rest.length && line.startsWith('# service=');
      if (length > 0 && !isInHttpHeader) addRef(found, line);
      rest = rest.subarray(Math.max(4, length));
    }
  }
  throw new Error('the server ended the connection before it had listed its refs');
}

const notGit = (): Error => new Error("the server does not answer with a list of refs in Git's protocol");

function addRef(found: Advertisement, line: string): void {
  if (line.startsWith('shallow ')) return;
  const [, commit, name, capabilities] = /^([0-9a-f]{40,64}) ([^\0\n]+)(?:\0([^\n]*))?/.exec(line) ?? [];
  if (commit === undefined || name === undefined) throw notGit();
  found.head = /(?:^| )symref=HEAD:([^ ]+)/.exec(capabilities ?? '')?.[1] ?? found.head;
  // An annotated tag is followed by its commit.
  if (/^(HEAD$|refs\/(heads|tags)\/)/.test(name)) found.commits.set(name.replace(/\^\{\}$/, ''), commit);
}

/** Returns undefined unless exactly one branch or tag has the name. Without a name, follows the default branch. */
export function headsOf(listed: Advertisement, name: string | undefined): RemoteHeads | undefined {
  const [ref, other] = refsNamed(listed, name);
  if (ref === undefined || other !== undefined) return undefined;
  return { followed: { ref, commit: listed.commits.get(ref)! }, branches: otherBranches(listed, ref) };
}
