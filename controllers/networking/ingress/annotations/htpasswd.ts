/** Reads the users and password hashes for basic authentication from a Secret. Pure functions. */
import type { Secret } from '../../../../api/kinds/resources.ts';
import { getOrCreate } from '../../../../lib/maps.ts';

/**
 * The supported hashes. The cost of bcrypt and the rounds of SHA-crypt are limited, because all namespaces
 * share the thread that verifies passwords.
 */
const hashFormats = {
  bcrypt: /^\$2[aby]\$(?:0[4-9]|1[0-2])\$[./A-Za-z0-9]{53}$/,
  md5: /^\$(?:apr1|1)\$[^$]{0,8}\$[./A-Za-z0-9]{22}$/,
  shaCrypt: /^\$[56]\$(?:rounds=(?:\d{4,5}|100000)\$)?[./A-Za-z0-9]{0,16}\$[./A-Za-z0-9]{43,86}$/,
  sha1: /^\{S?SHA\}[+/A-Za-z0-9]{27,200}={0,2}$/,
  plain: /^\{PLAIN\}./,
};

export type HashFormat = keyof typeof hashFormats;

export function hashFormatOf(hash: string): HashFormat | undefined {
  return (Object.keys(hashFormats) as HashFormat[]).find((format) => hashFormats[format].test(hash));
}

export interface PasswordFile {
  /** Maps each user to a hash in a supported format. */
  users: ReadonlyMap<string, string>;
  /** What is wrong with the Secret, such as "does not exist". The text never quotes the Secret's content. */
  problem?: string;
}

const known = { file: new WeakMap<Secret, PasswordFile>(), map: new WeakMap<Secret, PasswordFile>() };

/** If `isMap` is set, each key of the Secret is a user. Otherwise its key `auth` holds an htpasswd file. */
export function passwordsIn(secret: Secret | undefined, isMap: boolean): PasswordFile {
  if (!secret) return { users: new Map(), problem: 'does not exist' };
  const memo = known[isMap ? 'map' : 'file'];
  return getOrCreate(memo, secret, () => read(secret, isMap));
}

function read({ data = {} }: Secret, isMap: boolean): PasswordFile {
  const textOf = (key: string): string => Buffer.from(data[key] ?? '', 'base64').toString();
  const lines = isMap
    ? Object.keys(data).map((user) => `${user}:${textOf(user)}`)
    : textOf('auth').split('\n');
  const entries = lines.map((line) => line.trim()).filter((line) => line !== '' && !line.startsWith('#'));
  const users = new Map<string, string>();
  let unusable = 0;
  for (const [user = '', hash = ''] of entries.map((line) => line.split(':'))) {
    if (hashFormatOf(hash) === undefined) unusable++;
    else if (!users.has(user)) users.set(user, hash);
  }
  if (entries.length === 0) return { users, problem: `has no users${isMap ? '' : ' in its key "auth"'}` };
  if (unusable === 0) return { users };
  return {
    users,
    problem: `has ${unusable} of ${entries.length} passwords in an unsupported format; hash them with "htpasswd -B" and a cost of at most 12`,
  };
}
