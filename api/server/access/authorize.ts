/**
 * Who may do what: the closed table of Gantry's own parts, and what Roles grant to everybody else (grants.ts). What no
 * row allows is refused; nothing is open by default.
 *
 * The rows speak of kinds and verbs. For node agents they are only half of the answer: which *objects* a
 * node may touch is node-restriction.ts, asked again once the object is known.
 */

import { bootstrapGroup } from '../../kinds/access/bootstrap-secret.ts';
import { credentialsRecord } from '../../kinds/access/credentials-record.ts';
import type { PolicyRule } from '../../kinds/access/policy-rule.ts';
import { ownAuthority, serviceAuthority } from '../../kinds/certificates/certificate-names.ts';
import { names, nodeLeaseNamespace, systemNamespace } from '../../kinds/names.ts';
import { nodeRanges } from '../../kinds/nodes/node-ranges.ts';
import { ApiError } from '../../meta/api-error.ts';
import { fieldTerms } from '../../meta/field-selector.ts';
import {
  anonymousUser,
  componentNames,
  groupNames,
  isAdmin,
  isIngressProxy,
  nodeNameOf,
  type User,
} from '../user.ts';
import type { Grants } from './grants.ts';

export type Verb = 'get' | 'list' | 'watch' | 'create' | 'update' | 'patch' | 'delete' | 'deletecollection';

export interface ResourceAttributes {
  user: User;
  /** A `Verb`; reviews may ask about others, which nobody but an admin has. */
  verb: string;
  group: string;
  resource: string;
  subresource?: string;
  namespace?: string;
  name?: string;
  fieldSelector?: string;
}

/** A request for something that is no object: health, discovery, metrics. */
export interface PathAttributes {
  user: User;
  verb: string;
  path: string;
}

export type RequestAttributes = ResourceAttributes | PathAttributes;

export type Decision = { allowed: true } | { allowed: false; reason: string };

/** One row: these verbs on these resources (`tasks`, `tasks/status`) of the group. `*` stands for all. */
export interface Rule {
  verbs: readonly string[];
  group: string;
  resources: readonly string[];
  /** Only in this namespace. */
  namespace?: string;
  /** Only the object of this name (`create` has none yet). */
  name?: string;
}

const read = ['get', 'list', 'watch'];
const write = ['create', 'update', 'patch'];
const collectionVerbs = ['list', 'watch', 'deletecollection'];
const everything: readonly Rule[] = [{ verbs: ['*'], group: '*', resources: ['*'] }];

/** For everybody who has a name: asking about oneself, and transactions, whose writes are authorized one by one. */
const commonRules: readonly Rule[] = [
  { verbs: ['create'], group: 'authentication.k8s.io', resources: ['selfsubjectreviews'] },
  {
    verbs: ['create'],
    group: 'authorization.k8s.io',
    resources: ['selfsubjectaccessreviews', 'selfsubjectrulesreviews'],
  },
  { verbs: ['create'], group: 'gantry.dev', resources: ['transactions'] },
  // Whoever uses the ways in may have to trust it.
  { verbs: ['get'], group: '', resources: ['configmaps'], ...ownAuthority },
  { verbs: ['get'], group: '', resources: ['configmaps'], ...serviceAuthority },
];

/** Recorders count repeated events up: they read the one they are about to write. */
const eventRule: Rule = { verbs: ['get', ...write], group: '', resources: ['events'] };

/**
 * Controllers reconcile every kind; new objects they make are jobs, tasks, versions of workloads, claims, endpoints,
 * service accounts, certificates, leases and events only; and services in kube-system.
 */
const controllerRules: readonly Rule[] = [
  { verbs: [...read, 'update', 'patch', 'delete', 'deletecollection'], group: '*', resources: ['*'] },
  { verbs: ['create'], group: 'gantry.dev', resources: ['jobs', 'tasks', 'tasks/eviction'] },
  { verbs: ['create'], group: 'apps', resources: ['controllerrevisions', 'replicasets'] },
  { verbs: ['create'], group: 'batch', resources: ['jobs'] },
  // Whoever wrote what makes a job was asked then.
  { verbs: ['use'], group: 'gantry.dev', resources: ['queues'] },
  ...['kubernetes.io/*', 'gantry.dev/*'].map((name) => ({
    verbs: ['approve', 'sign'],
    group: 'certificates.k8s.io',
    resources: ['signers'],
    name,
  })),
  { verbs: ['create'], group: 'discovery.k8s.io', resources: ['endpointslices'] },
  {
    verbs: ['create'],
    group: '',
    resources: ['configmaps', 'persistentvolumeclaims', 'secrets', 'serviceaccounts'],
  },
  // By which Gateways are reached.
  { verbs: ['create'], group: '', resources: ['services'], namespace: systemNamespace },
  { verbs: ['create'], group: 'coordination.k8s.io', resources: ['leases'] },
  eventRule,
];

const schedulerRules: readonly Rule[] = [
  { verbs: read, group: 'gantry.dev', resources: ['tasks', 'jobs'] },
  {
    verbs: read,
    group: '',
    resources: ['nodes', 'namespaces', 'persistentvolumeclaims', 'persistentvolumes'],
  },
  { verbs: read, group: 'storage.k8s.io', resources: ['storageclasses'] },
  { verbs: read, group: 'scheduling.k8s.io', resources: ['priorityclasses'] },
  { verbs: read, group: 'policy', resources: ['poddisruptionbudgets'] },
  { verbs: ['create'], group: 'gantry.dev', resources: ['tasks/binding', 'plans'] },
  { verbs: ['update', 'patch'], group: 'gantry.dev', resources: ['tasks/status'] },
  // How many machines there are to be.
  { verbs: read, group: 'gantry.dev', resources: ['nodepools'] },
  { verbs: ['update', 'patch'], group: 'gantry.dev', resources: ['nodepools/status'] },
  {
    verbs: ['get', ...write],
    group: 'coordination.k8s.io',
    resources: ['leases'],
    namespace: systemNamespace,
  },
  eventRule,
];

/** A machine that is to be one of the cluster's asks for its certificates, and for the answer. */
const bootstrapRule: Rule = {
  verbs: ['create', ...read],
  group: names.CertificateSigningRequest.group,
  resources: [names.CertificateSigningRequest.plural],
};

/** Of the proxies of the way in. Which Secrets: ingress-references.ts and gateway-references.ts. */
const ingressRules: readonly Rule[] = [
  {
    verbs: read,
    group: names.Gateway.group,
    resources: [
      names.GatewayClass,
      names.Gateway,
      names.HTTPRoute,
      names.GRPCRoute,
      names.TLSRoute,
      names.TCPRoute,
      names.ReferenceGrant,
    ].map(({ plural }) => plural),
  },
  // Listeners say by their labels from which of them routes may come.
  { verbs: read, group: '', resources: ['namespaces'] },
  { verbs: read, group: 'networking.k8s.io', resources: ['ingresses', 'ingressclasses'] },
  { verbs: read, group: '', resources: ['services'] },
  { verbs: read, group: 'discovery.k8s.io', resources: ['endpointslices'] },
  { verbs: ['get'], group: '', resources: ['secrets'] },
  // Their requests keep a job from having no tasks: verbs/scale.ts.
  { verbs: ['create'], group: 'gantry.dev', resources: ['jobs/demand'] },
];

function nodeRules(name: string): readonly Rule[] {
  return [
    { verbs: [...read, 'patch', 'delete'], group: 'gantry.dev', resources: ['tasks'] },
    // An agent tries again to have admitted what was deferred; it may not change what is wanted.
    {
      verbs: ['get', 'update', 'patch'],
      group: 'gantry.dev',
      resources: ['tasks/status', 'tasks/resize'],
    },
    // Anybody on the node may connect to any service, and whoever does wants its job to have a task: verbs/scale.ts.
    { verbs: ['create'], group: 'gantry.dev', resources: ['jobs/demand'] },
    // For its tasks: verbs/token.ts.
    { verbs: ['create'], group: '', resources: ['serviceaccounts/token'] },
    // Which of them: node-restriction.ts.
    { verbs: ['get'], group: '', resources: ['configmaps', 'secrets'] },
    // The ways to tasks of other nodes.
    { verbs: ['list', 'watch'], group: '', resources: ['configmaps'], ...nodeRanges },
    // Revoked certificates, and rotations.
    { verbs: ['list', 'watch'], group: '', resources: ['configmaps'], ...credentialsRecord },
    // Names and addresses of services, for all tasks alike.
    { verbs: read, group: '', resources: ['services'] },
    { verbs: read, group: 'discovery.k8s.io', resources: ['endpointslices'] },
    // Which of its tasks they are about, and who may reach these, it finds out itself.
    { verbs: read, group: 'networking.k8s.io', resources: ['networkpolicies'] },
    // An agent says when what was in a volume of its node is removed.
    { verbs: [...read, 'patch'], group: '', resources: ['persistentvolumes'] },
    { verbs: [...read, ...write], group: '', resources: ['nodes'], name },
    { verbs: ['get', 'update', 'patch'], group: '', resources: ['nodes/status'], name },
    { verbs: ['get'], group: '', resources: ['nodes/imagepeers'], name },
    // To leave the cluster: only with a new token does it come back.
    { verbs: ['create'], group: '', resources: ['nodes/removal'], name },
    // To renew its own.
    { ...bootstrapRule, verbs: ['get', 'create'] },
    // The UID of kube-system identifies the cluster. The node restriction limits the others to those of its tasks.
    { verbs: ['get'], group: '', resources: ['namespaces'] },
    {
      verbs: ['get', ...write],
      group: 'coordination.k8s.io',
      resources: ['leases'],
      namespace: nodeLeaseNamespace,
      name,
    },
    eventRule,
  ];
}

/** The rows of the table that are about this user. */
export function rulesFor(user: User): readonly Rule[] {
  if (isAdmin(user)) return everything;
  if (!user.groups.includes(groupNames.authenticated)) return [];
  const node = nodeNameOf(user);
  if (node !== undefined) return [...commonRules, ...nodeRules(node)];
  if (user.groups.includes(bootstrapGroup)) return [...commonRules, bootstrapRule];
  if (user.name === componentNames.controllers) return [...commonRules, ...controllerRules];
  if (isIngressProxy(user)) return [...commonRules, ...ingressRules];
  if (user.name === componentNames.scheduler) return [...commonRules, ...schedulerRules];
  return commonRules;
}

/** Where people get tokens for this cluster. */
export const loginPath = '/login-providers';
const anonymousPaths = ['/healthz', '/livez', '/readyz', '/version', loginPath];
/** What every named user may read: what is served, and how. */
export const commonPaths: readonly string[] = [...anonymousPaths, '/api', '/apis', '/openapi'];

export function authorize(attributes: RequestAttributes, grants?: Pick<Grants, 'of'>): Decision {
  const decision = 'path' in attributes ? authorizePath(attributes) : authorizeResource(attributes);
  return decision.allowed || !grants || !isGranted(attributes, grants) ? decision : { allowed: true };
}

/** Whether Roles allow it, apart from what the user is. */
export function isGranted(attributes: RequestAttributes, grants: Pick<Grants, 'of'>): boolean {
  const rules = grants.of(attributes.user, 'path' in attributes ? undefined : placeOf(attributes));
  return rules.some((rule) =>
    'path' in attributes ? grantsPath(rule, attributes) : grantsResource(rule, attributes),
  );
}

/** Throws ApiError Unauthorized (no credentials) or Forbidden, in Kubernetes' words. */
export function requireAuthorized(attributes: RequestAttributes, grants: Pick<Grants, 'of'>): void {
  const decision = authorize(attributes, grants);
  if (decision.allowed) return;
  if (attributes.user.name === anonymousUser.name) throw new ApiError('Unauthorized', 'Unauthorized');
  throw forbidden(attributes, decision.reason);
}

export function forbidden(attributes: RequestAttributes, reason: string): ApiError {
  const { user, verb } = attributes;
  const who = `User ${JSON.stringify(user.name)} cannot ${verb}`;
  if ('path' in attributes)
    return new ApiError(
      'Forbidden',
      `forbidden: ${who} path ${JSON.stringify(attributes.path)}${suffix(reason)}`,
    );
  const { group, resource, subresource, namespace, name = '' } = attributes;
  const full = subresource === undefined ? resource : `${resource}/${subresource}`;
  const where =
    namespace === undefined ? 'at the cluster scope' : `in the namespace ${JSON.stringify(namespace)}`;
  const subject = `${group === '' ? resource : `${resource}.${group}`}${name === '' ? '' : ` ${JSON.stringify(name)}`}`;
  return new ApiError(
    'Forbidden',
    `${subject} is forbidden: ${who} resource ${JSON.stringify(full)} in API group ${JSON.stringify(group)} ${where}${suffix(reason)}`,
    { ...(group === '' ? {} : { group }), kind: resource, ...(name === '' ? {} : { name }) },
  );
}

function suffix(reason: string): string {
  return reason === '' ? '' : `: ${reason}`;
}

function authorizePath({ user, verb, path }: PathAttributes): Decision {
  if (isAdmin(user)) return { allowed: true };
  const isRead = verb === 'get' || verb === 'head';
  const named = user.groups.includes(groupNames.authenticated);
  const readable = named ? commonPaths : anonymousPaths;
  if (isRead && readable.some((root) => path === root || path.startsWith(`${root}/`)))
    return { allowed: true };
  return { allowed: false, reason: '' };
}

function authorizeResource(attributes: ResourceAttributes): Decision {
  if (!rulesFor(attributes.user).some((rule) => ruleAllows(rule, attributes)))
    return { allowed: false, reason: '' };
  const node = nodeNameOf(attributes.user);
  const reason =
    node === undefined || isAdmin(attributes.user) ? undefined : collectionRefusal(node, attributes);
  return reason === undefined ? { allowed: true } : { allowed: false, reason };
}

function ruleAllows(
  rule: Rule,
  { verb, group, resource, subresource, namespace, name }: Omit<ResourceAttributes, 'user'>,
): boolean {
  const full = subresource ? `${resource}/${subresource}` : resource;
  return (
    matches(rule.verbs, verb) &&
    matches([rule.group], group) &&
    matches(rule.resources, full) &&
    (rule.namespace === undefined || rule.namespace === namespace) &&
    (rule.name === undefined || name === undefined || rule.name === name)
  );
}

function grantsPath({ verbs, nonResourceURLs = [] }: PolicyRule, { verb, path }: PathAttributes): boolean {
  const covers = (pattern: string): boolean =>
    pattern.endsWith('*') ? path.startsWith(pattern.slice(0, -1)) : path === pattern;
  return matches(verbs, verb) && nonResourceURLs.some(covers);
}

/** A namespace is in itself. */
function placeOf({ namespace, group, resource, name }: ResourceAttributes): string | undefined {
  return namespace ?? (resource === names.Namespace.plural && group === '' ? name : undefined);
}

function grantsResource(
  { verbs, apiGroups = [], resources = [], resourceNames = [] }: PolicyRule,
  { verb, group, resource, subresource, name, fieldSelector }: ResourceAttributes,
): boolean {
  // A selector that leaves one object of a collection names it.
  const isAsked = (one: string): boolean =>
    one === name ||
    (collectionVerbs.includes(verb) && termsOf(fieldSelector).includes(`metadata.name=${one}`));
  return (
    matches(verbs, verb) &&
    matches(apiGroups, group) &&
    (matches(resources, subresource ? `${resource}/${subresource}` : resource) ||
      (subresource !== undefined && resources.includes(`*/${subresource}`))) &&
    (resourceNames.length === 0 || resourceNames.some(isAsked))
  );
}

function matches(allowed: readonly string[], asked: string): boolean {
  return allowed.includes('*') || allowed.includes(asked);
}

/** A node sees collections only through a selector that leaves nothing but its own. */
function collectionRefusal(
  node: string,
  { verb, resource, fieldSelector }: ResourceAttributes,
): string | undefined {
  if (verb !== 'list' && verb !== 'watch') return undefined;
  if (['services', 'endpointslices', 'networkpolicies'].includes(resource)) return undefined;
  const isCredentials = termsOf(fieldSelector).includes(`metadata.name=${credentialsRecord.name}`);
  if (resource === 'configmaps' && isCredentials) return undefined;
  const only: Record<string, string> = { nodes: node, configmaps: nodeRanges.name };
  const own = resource in only ? `metadata.name=${only[resource]}` : `spec.nodeName=${node}`;
  return termsOf(fieldSelector).includes(own)
    ? undefined
    : `a node may only ${verb} ${resource} with fieldSelector ${own}`;
}

function termsOf(fieldSelector = ''): string[] {
  return fieldTerms(fieldSelector).map((term) => term.replace('==', '='));
}
