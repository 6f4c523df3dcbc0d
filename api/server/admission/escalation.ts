/**
 * Prevents privilege escalation through RBAC. A user who writes or binds a role must already hold every
 * permission in it, in the namespace where it applies. As in Kubernetes, the `escalate` and `bind` verbs on
 * the role lift this restriction.
 */

import { sameJson } from '../../../lib/json.ts';
import type { PolicyRule } from '../../kinds/access/policy-rule.ts';
import type { ClusterRole } from '../../kinds/access/role.ts';
import type { RoleBinding } from '../../kinds/access/role-binding.ts';
import { names } from '../../kinds/names.ts';
import type { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize, type PathAttributes, type ResourceAttributes } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';

const roles: readonly string[] = [names.Role.kind, names.ClusterRole.kind];
const bindings: readonly string[] = [names.RoleBinding.kind, names.ClusterRoleBinding.kind];
const all: PolicyRule = { verbs: ['*'], apiGroups: ['*'], resources: ['*'] };
/**
 * The maximum number of individual permissions in a role. A permission is one combination of verb, resource
 * and name. The limit exists because the server must check separately for each permission that the user who
 * writes the role holds it.
 */
const maxPermissions = 10_000;

/** Throws ApiError Forbidden if a role or binding would grant permissions that the user does not hold. */
export function admitGrants(call: Call, object: AnyObject, old?: AnyObject): void {
  const { kind } = call.served.kind;
  if (old && sameJson(withoutGcMetadata(old), withoutGcMetadata(object))) return;
  if (roles.includes(kind)) admitRole(call, object as ClusterRole, old as ClusterRole);
  if (bindings.includes(kind)) admitBinding(call, object as RoleBinding);
}

/**
 * Returns the role or binding without the metadata that the garbage collector changes, such as finalizers and
 * ownerReferences. Labels stay in the result, because they control ClusterRole aggregation and so affect
 * permissions.
 */
function withoutGcMetadata({ metadata, ...fields }: AnyObject): unknown {
  const { finalizers, ownerReferences, managedFields, resourceVersion, ...others } = metadata;
  return { ...fields, others };
}

function admitRole(call: Call, role: ClusterRole, old: ClusterRole | undefined): void {
  const { rules, aggregationRule = old?.aggregationRule } = role;
  if (mayUse(call, 'escalate', call.served.kind.plural, role.metadata.name)) return;
  // A role with an aggregationRule can later gain any rule. The user who writes such a role must therefore
  // already hold all permissions.
  requireAll(call, role, aggregationRule ? [...rules, all] : rules);
}

function admitBinding(call: Call, binding: RoleBinding): void {
  const { roleRef, metadata } = binding;
  const { plural } = roleRef.kind === names.Role.kind ? names.Role : names.ClusterRole;
  if (mayUse(call, 'bind', plural, roleRef.name)) return;
  const rules = call.backend.grants.rulesOf({ role: roleRef, namespace: metadata.namespace });
  if (!rules)
    throw forbiddenError(call, binding, `${roleRef.kind} ${JSON.stringify(roleRef.name)} not found`);
  requireAll(call, binding, rules);
}

function mayUse(
  { user, backend, path: { namespace } }: Call,
  verb: string,
  resource: string,
  name: string,
): boolean {
  const { group } = names.Role;
  return authorize({ user, verb, group, resource, name, namespace }, backend.grants).allowed;
}

function requireAll(call: Call, object: Pick<AnyObject, 'metadata'>, rules: readonly PolicyRule[]): void {
  const { user, backend } = call;
  if (rules.reduce((sum, rule) => sum + countOf(rule), 0) > maxPermissions)
    throw forbiddenError(
      call,
      object,
      `the role grants more than ${maxPermissions} individual permissions; split it into several roles`,
    );
  const lacking = rules.filter((rule) =>
    permissionsOf(rule, object.metadata.namespace).some(
      (part) => !authorize({ ...part, user }, backend.grants).allowed,
    ),
  );
  if (lacking.length === 0) return;
  const list = lacking.map((rule) => JSON.stringify(rule)).join(', ');
  throw forbiddenError(
    call,
    object,
    `user ${JSON.stringify(user.name)} is attempting to grant RBAC permissions not currently held: ${list}`,
  );
}

/** Returns the number of individual permissions that the rule expands to. */
function countOf({
  verbs,
  apiGroups = [],
  resources = [],
  resourceNames = [],
  nonResourceURLs = [],
}: PolicyRule): number {
  const objects = apiGroups.length * resources.length * Math.max(1, resourceNames.length);
  return verbs.length * (objects + nonResourceURLs.length);
}

type Permission = Omit<ResourceAttributes, 'user'> | Omit<PathAttributes, 'user'>;

/** Expands a rule into its individual permissions, one per combination of verb and target. */
function permissionsOf(rule: PolicyRule, namespace: string | undefined): Permission[] {
  const { verbs, apiGroups = [], resources = [], resourceNames = [], nonResourceURLs = [] } = rule;
  const objects = resourceNames.length === 0 ? [undefined] : resourceNames;
  return verbs.flatMap((verb): Permission[] => [
    ...nonResourceURLs.map((path) => ({ verb, path })),
    ...apiGroups.flatMap((group) =>
      resources.flatMap((full) => {
        const [resource = '', subresource] = full.split('/');
        return objects.map((name) => ({ verb, group, resource, subresource, namespace, name }));
      }),
    ),
  ]);
}

function forbiddenError(
  { served: { kind } }: Call,
  { metadata: { name } }: Pick<AnyObject, 'metadata'>,
  why: string,
): ApiError {
  return forbiddenWrite(kind, name, { why });
}
