/**
 * User impersonation (`kubectl --as`). As in Kubernetes, the caller needs the `impersonate` verb on the user
 * or service account, and on each group, UID and extra value. Unsupported impersonation headers are rejected,
 * because ignoring them would run the request as the real user.
 */
import { tryOrUndefined } from '../../../lib/errors.ts';
import { ApiError } from '../../meta/api-error.ts';
import { editorLimitHeader } from '../../meta/editor-limit.ts';
import { dnsLabelError } from '../../meta/names.ts';
import {
  anonymousUser,
  groupNames,
  isAdmin,
  parseServiceAccountName,
  serviceAccountUser,
  type User,
} from '../user.ts';
import { requireAuthorized } from './authorize.ts';
import type { Grants } from './grants.ts';

const prefix = 'impersonate-';
const extraPrefix = `${prefix}extra-`;
const group = 'authentication.k8s.io';

/**
 * Returns the impersonated user, or the caller if the request has no impersonation headers. Throws ApiError
 * Forbidden or BadRequest.
 */
export function actingUser(
  caller: User,
  headers: Readonly<Record<string, string | undefined>>,
  grants: Pick<Grants, 'of'>,
): User {
  const headerNames = Object.keys(headers).filter(
    (name) => name.startsWith(prefix) && name !== editorLimitHeader,
  );
  if (headerNames.length === 0) return caller;
  const { 'impersonate-user': name, 'impersonate-group': groupList, 'impersonate-uid': uid } = headers;
  const other = headerNames.find((headerName) => !/^impersonate-(user|uid|group|extra-.+)$/.test(headerName));
  if (other) throw new ApiError('Forbidden', `the impersonation header ${other} is not supported`);
  if (!name)
    throw new ApiError(
      'BadRequest',
      'impersonating a group, UID or extra value also requires the Impersonate-User header',
    );
  const groups = listOf(groupList);
  const extra = Object.fromEntries(
    headerNames
      .filter((headerName) => headerName.startsWith(extraPrefix))
      .map((headerName) => [keyOf(headerName.slice(extraPrefix.length)), listOf(headers[headerName])]),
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

/** Limits the user to the role `edit` in one namespace, if the request asks for that. Throws ApiError BadRequest. */
export function limitedUser(caller: User, headers: Readonly<Record<string, string | undefined>>): User {
  const namespace = headers[editorLimitHeader];
  if (namespace === undefined || caller.limit) return caller;
  if (dnsLabelError(namespace))
    throw new ApiError('BadRequest', 'the header Impersonate-Editor-Of must be the name of a namespace');
  // The other groups stay, so that admission policies which restrict them still apply.
  const groups = caller.groups.filter((each) => each !== groupNames.masters);
  return {
    ...caller,
    groups: [...new Set([...groups, ...(isAdmin(caller) ? [groupNames.authenticated] : [])])],
    limit: { namespace, caller },
  };
}

/** Splits a header into its values. Node.js joins repeated headers with commas. */
function listOf(header: string | undefined): string[] {
  return header === undefined ? [] : header.split(/, */);
}

/**
 * Decodes the key of an Impersonate-Extra header. Clients percent-encode characters that are not allowed in
 * header names.
 */
function keyOf(name: string): string {
  return tryOrUndefined(() => decodeURIComponent(name)) ?? name;
}
