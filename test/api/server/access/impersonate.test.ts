import { expect, test } from 'vitest';
import type { PolicyRule } from '../../../../api/kinds/access/policy-rule.ts';
import { actingUser } from '../../../../api/server/access/impersonate.ts';
import type { User } from '../../../../api/server/user.ts';
import { reasonOf } from '../../../reason-of.ts';

const admin: User = { name: 'root', groups: ['system:masters'] };
const helper: User = { name: 'helper', groups: ['system:authenticated'] };
const noGrants = { of: () => [] };

test('a request without impersonation headers keeps its user', () => {
  expect(actingUser(helper, { accept: '*/*' }, noGrants)).toBe(helper);
});

test('an administrator can impersonate any user, with the given groups and the implicit ones', () => {
  const headers = { 'impersonate-user': 'ann', 'impersonate-group': 'dev, ops' };
  expect(actingUser(admin, headers, noGrants)).toEqual({
    name: 'ann',
    groups: ['dev', 'ops', 'system:authenticated'],
  });
  expect(actingUser(admin, { 'impersonate-user': 'system:serviceaccount:a:robot' }, noGrants).groups).toEqual(
    ['system:serviceaccounts', 'system:serviceaccounts:a', 'system:authenticated'],
  );
});

test('an impersonated anonymous user is not in system:authenticated', () => {
  const anonymous = actingUser(admin, { 'impersonate-user': 'system:anonymous' }, noGrants);
  expect(anonymous).toEqual({ name: 'system:anonymous', groups: ['system:unauthenticated'] });
});

test('other users need permission to impersonate each user and group', () => {
  const rule = { verbs: ['impersonate'], apiGroups: [''], resources: ['users'], resourceNames: ['ann'] };
  const grants = { of: (): PolicyRule[] => [rule] };
  expect(actingUser(helper, { 'impersonate-user': 'ann' }, grants).name).toBe('ann');
  const refused = [
    { 'impersonate-user': 'root' },
    { 'impersonate-user': 'ann', 'impersonate-group': 'system:masters' },
    { 'impersonate-user': 'system:serviceaccount:a:robot' },
  ];
  for (const headers of refused)
    expect(reasonOf(() => actingUser(helper, headers, grants)).reason).toBe('Forbidden');
});

test('impersonating a uid or extra values requires permission for each value', () => {
  const headers = {
    'impersonate-user': 'ann',
    'impersonate-uid': '7',
    'impersonate-extra-acme.org%2fscopes': 'view, edit',
  };
  expect(actingUser(admin, headers, noGrants)).toMatchObject({
    uid: '7',
    extra: { 'acme.org/scopes': ['view', 'edit'] },
  });
  const rules: PolicyRule[] = [
    { verbs: ['impersonate'], apiGroups: [''], resources: ['users'] },
    {
      verbs: ['impersonate'],
      apiGroups: ['authentication.k8s.io'],
      resources: ['uids', 'userextras/acme.org/scopes'],
      resourceNames: ['7', 'view'],
    },
  ];
  const grants = { of: () => rules };
  expect(reasonOf(() => actingUser(helper, headers, grants)).reason).toBe('Forbidden');
  const allowed = { ...headers, 'impersonate-extra-acme.org%2fscopes': 'view' };
  expect(actingUser(helper, allowed, grants).extra).toEqual({ 'acme.org/scopes': ['view'] });
});

test('unknown or incomplete impersonation headers are rejected', () => {
  const shoes = { 'impersonate-user': 'ann', 'impersonate-shoes': 'x' };
  expect(reasonOf(() => actingUser(admin, shoes, noGrants)).reason).toBe('Forbidden');
  expect(reasonOf(() => actingUser(admin, { 'impersonate-group': 'dev' }, noGrants)).reason).toBe(
    'BadRequest',
  );
});
