/** Finds the user's subordinate IDs, which become the users and groups other than root of a rootless cluster. */
import { readFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { ApiError } from '../../../api/meta/api-error.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { localShellWord } from '../../../lib/platform.ts';

/** Images use the IDs up to that of `nobody`, 65534. */
const minimumCount = 65_536;

interface IdRange {
  owner: string;
  first: number;
  count: number;
}

export interface Account {
  username: string;
  uid: number;
  gid: number;
  /** The contents of /etc/subuid and /etc/subgid. */
  subuid: string;
  subgid: string;
}

export function ownAccount(): Account {
  const read = (file: string): string => tryOrUndefined(() => readFileSync(file, 'utf8')) ?? '';
  const [uid, gid] = [process.getuid!(), process.getgid!()];
  const username = tryOrUndefined(() => userInfo().username) ?? String(uid);
  return { username, uid, gid, subuid: read('/etc/subuid'), subgid: read('/etc/subgid') };
}

/** Returns the arguments of newuidmap and newgidmap after the PID. Throws with the command that grants missing IDs. */
export function idMaps(account: Account): Record<'newuidmap' | 'newgidmap', string[]> {
  const { username, uid, gid } = account;
  const tables = [parseRanges(account.subuid), parseRanges(account.subgid)];
  const [users, groups] = tables.map((ranges) =>
    ranges.find(({ owner, count }) => [username, String(uid)].includes(owner) && count >= minimumCount),
  );
  const mapOf = (own: number, { first, count }: IdRange): string[] =>
    [0, own, 1, 1, first, count].map(String);
  if (users && groups) return { newuidmap: mapOf(uid, users), newgidmap: mapOf(gid, groups) };
  const free = tables.flat().reduce((end, { first, count }) => Math.max(end, first + count), 100_000);
  const span = `${free}-${free + minimumCount - 1}`;
  throw new ApiError(
    'ServiceUnavailable',
    `your user lacks ${minimumCount} subordinate IDs; run: sudo usermod --add-subuids ${span} --add-subgids ${span} ${localShellWord(username)}`,
  );
}

function parseRanges(text: string): IdRange[] {
  return [...text.matchAll(/^([^:#\n]+):(\d+):(\d+)\s*$/gm)].map(([, owner = '', first, count]) => ({
    owner,
    first: Number(first),
    count: Number(count),
  }));
}
