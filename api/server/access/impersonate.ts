/**
 * Acting as somebody else (`kubectl --as`): takes the verb `impersonate` on the user, or the service account, and on each
 * group, uid and extra value, as in Kubernetes. What cannot be honoured is refused: to ignore it would let the real user act in its place.
 */
import { ApiError } from '../../meta/api-error.ts';
import {
  anonymousUser,
  groupNames,
  parseServiceAccountName,
  serviceAccountUser,
  type User,
} from '../user.ts';
import { requireAuthorized } from './authorize.ts';
import type { Grants } from './grants.ts';

const prefix = 'impersonate-';
const extraPrefix = `${prefix}extra-`;
const group = 'authentication.k8s.io';

/** Who is to be acted as; the caller itself when the headers name nobody. Throws ApiError Forbidden or BadRequest. */
export function actingUser(
  caller: User,
  headers: Readonly<Record<string, string | undefined>>,
  grants: Pick<Grants, 'of'>,
): User {
  const wishes = Object.keys(headers).filter((name) => name.startsWith(prefix));
  if (wishes.length === 0) return caller;
  const { 'impersonate-user': name, 'impersonate-group': groupList, 'impersonate-uid': uid } = headers;
  const other = wishes.find((wish) => !/^impersonate-(user|uid|group|extra-.+)$/.test(wish));
  if (other) throw new ApiError('Forbidden', `impersonation by ${other} is not supported`);
  if (!name) throw new ApiError('BadRequest', 'impersonation of a group, uid or extra needs a user, too');
  const groups = listOf(groupList);
  const extra = Object.fromEntries(
    wishes
      .filter((wish) => wish.startsWith(extraPrefix))
      .map((wish) => [keyOf(wish.slice(extraPrefix.length)), listOf(headers[wish])]),
  );
  const account = parseServiceAccountName(name);
  const who = account ? { resource: 'serviceaccounts', ...account } : { resource: 'users', name };
  const taken = [
    who,
    ...groups.map((group) => ({ resource: 'groups', name: group })),
    ...(uid ? [{ group, resource: 'uids', name: uid }] : []),
    ...Object.entries(extra).flatMap(([subresource, values]) =>
      values.map((value) => ({ group, resource: 'userextras', subresource, name: value })),
    ),
  ];
  for (const each of taken)
    requireAuthorized({ user: caller, verb: 'impersonate', group: '', ...each }, grants);
  const named = account
    ? serviceAccountUser(account.namespace, account.name).groups
    : [groupNames.authenticated];
  const implied = name === anonymousUser.name ? anonymousUser.groups : named;
  return {
    name,
    groups: [...new Set([...groups, ...implied])],
    ...(uid ? { uid } : {}),
    ...(Object.keys(extra).length > 0 ? { extra } : {}),
  };
}

/** Node joins a header that comes several times. */
function listOf(header: string | undefined): string[] {
  return header === undefined ? [] : header.split(/, */);
}

/** Escaped where a header's name may not have it. */
function keyOf(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    return name;
  }
}
