/**
 * Authorization: a fixed table of permissions for Gantry's own components, plus RBAC (grants.ts) for all
 * other users. A request that no rule allows is denied.
 *
 * The built-in rules cover only resources and verbs. Node agents are subject to a second check: once the
 * object is known, node-restriction.ts decides whether the node may access that particular object.
 */

import { bootstrapGroup } from '../../kinds/access/bootstrap-secret.ts';
import { credentialsRecord } from '../../kinds/access/credentials-record.ts';
import type { PolicyRule } from '../../kinds/access/policy-rule.ts';
import { ingressCaConfigMap, serviceCaConfigMap } from '../../kinds/certificates/certificate-names.ts';
import { controllersStatusPath } from '../../kinds/health/evidence.ts';
import {
  kindsWith,
  names,
  nodeLeaseNamespace,
  schedulersRecord,
  systemNamespace,
} from '../../kinds/names.ts';
import { ingressDestinations } from '../../kinds/networking/ingress-names.ts';
import { nodeRanges } from '../../kinds/nodes/node-ranges.ts';
import { wireguardRecord } from '../../kinds/nodes/wireguard-peers.ts';
import { podGroupApis } from '../../kinds/scheduling/pod-groups.ts';
import { isRoute } from '../../kinds/traits.ts';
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
  /**
   * The verb to authorize. It is usually a standard API verb such as `get`, but a SubjectAccessReview may
   * specify any string. In general, the built-in rules allow non-standard verbs only for administrators.
   */
  verb: string;
  group: string;
  resource: string;
  subresource?: string;
  namespace?: string;
  name?: string;
  fieldSelector?: string;
  dryRun?: boolean;
}

/** The attributes of a non-resource request, such as a health check, discovery or metrics. */
export interface PathAttributes {
  user: User;
  verb: string;
  path: string;
}

export type RequestAttributes = ResourceAttributes | PathAttributes;

export type Decision = { allowed: true } | { allowed: false; reason: string };

/**
 * A built-in authorization rule. It allows the verbs on the resources (such as `tasks` or `tasks/status`) of
 * one API group. `*` matches everything.
 */
export interface Rule {
  verbs: readonly string[];
  group: string;
  resources: readonly string[];
  /** If set, the rule applies only in this namespace. */
  namespace?: string;
  /**
   * If set, the rule applies only to the object with this name. The restriction does not apply to `create`
   * requests, because the name is not yet known when they are authorized. For `list` and `watch`, a later check
   * requires a field selector with the name.
   */
  name?: string;
  /** If set, the rule applies only to dry runs. */
  dryRun?: true;
}

const read = ['get', 'list', 'watch'];
const write = ['create', 'update', 'patch'];
const collectionVerbs = ['list', 'watch', 'deletecollection'];
const namelessVerbs = ['create', 'list', 'watch'];
const everything: readonly Rule[] = [{ verbs: ['*'], group: '*', resources: ['*'] }];

/**
 * Rules for every authenticated user: self-reviews, and transactions (each write in a transaction is
 * authorized separately).
 */
const commonRules: readonly Rule[] = [
  { verbs: ['create'], group: 'authentication.k8s.io', resources: ['selfsubjectreviews'] },
  {
    verbs: ['create'],
    group: 'authorization.k8s.io',
    resources: ['selfsubjectaccessreviews', 'selfsubjectrulesreviews'],
  },
  { verbs: ['create'], group: 'gantry.dev', resources: ['transactions'] },
  // These ConfigMaps hold the cluster's CA certificates. Any client that connects through the ingress may
  // need them, to verify the TLS certificates that the cluster issues.
  { verbs: ['get'], group: '', resources: ['configmaps'], ...ingressCaConfigMap },
  { verbs: ['get'], group: '', resources: ['configmaps'], ...serviceCaConfigMap },
];

/** Event recorders need `get` because they read an existing Event to increment its count. */
const eventRule: Rule = { verbs: ['get', ...write], group: '', resources: ['events'] };

/**
 * The permissions of the controllers. They may read, update and delete objects of every kind. They may create
 * only the resources listed here. They may create Services only in kube-system.
 */
const controllerRules: readonly Rule[] = [
  { verbs: [...read, 'update', 'patch', 'delete', 'deletecollection'], group: '*', resources: ['*'] },
  { verbs: ['create'], group: 'gantry.dev', resources: ['jobs', 'tasks', 'tasks/eviction', 'volumemoves'] },
  { verbs: ['create'], group: 'gantry.dev', resources: ['workflows'] },
  // Data tasks are created on the node that holds their volume (controllers/storage/volumes/data-task.ts).
  { verbs: ['create'], group: 'gantry.dev', resources: ['tasks/binding'], namespace: systemNamespace },
  // Schedules create backups, whose hooks run in tasks. Admission checks that a hook's author may exec there.
  { verbs: ['create'], group: 'gantry.dev', resources: ['volumebackups', 'tasks/exec'] },
  { verbs: ['create'], group: 'apps', resources: ['controllerrevisions', 'replicasets'] },
  { verbs: ['create'], group: 'batch', resources: ['jobs'] },
  { verbs: ['create'], group: names.VolumeSnapshot.group, resources: ['volumesnapshotcontents'] },
  // Controllers may submit jobs to any queue. When a controller creates a job from another object, such as a
  // CronJob, admission has already checked that the object's author may use the queue.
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
    resources: ['configmaps', 'persistentvolumeclaims', 'persistentvolumes', 'secrets', 'serviceaccounts'],
  },
  // A preview gets a namespace with copies of its parent's policies (controllers/applications/previews).
  { verbs: ['create'], group: '', resources: ['namespaces', 'limitranges', 'resourcequotas'] },
  { verbs: ['create'], group: 'networking.k8s.io', resources: ['networkpolicies'] },
  // Each Gateway is exposed through a Service in kube-system.
  { verbs: ['create'], group: '', resources: ['services'], namespace: systemNamespace },
  // A fleet's hub checks objects with a dry run against its own admission before it sends them to member clusters.
  { verbs: ['create'], group: '', resources: ['pods', 'services'], dryRun: true },
  { verbs: ['create'], group: 'apps', resources: ['deployments'], dryRun: true },
  { verbs: ['create'], group: 'coordination.k8s.io', resources: ['leases'] },
  { verbs: ['create'], group: 'storage.k8s.io', resources: ['volumeattachments'] },
  eventRule,
];

const schedulerRules: readonly Rule[] = [
  { verbs: read, group: 'gantry.dev', resources: ['tasks', 'jobs'] },
  {
    verbs: read,
    group: '',
    resources: ['nodes', 'namespaces', 'persistentvolumeclaims', 'persistentvolumes'],
  },
  // The scheduler writes the chosen node to claims that wait for an external provisioner.
  { verbs: ['patch'], group: '', resources: ['persistentvolumeclaims'] },
  {
    verbs: read,
    group: 'storage.k8s.io',
    resources: ['storageclasses', 'csidrivers', 'csistoragecapacities'],
  },
  { verbs: read, group: 'scheduling.k8s.io', resources: ['priorityclasses'] },
  { verbs: read, group: 'policy', resources: ['poddisruptionbudgets'] },
  // The scheduler reads PodGroups if their definitions are installed, unless a ClusterRole shows that their own
  // scheduler is installed too (client/pod-group-watch.ts).
  ...podGroupApis.map(({ group }) => ({ verbs: ['list', 'watch'], group, resources: ['podgroups'] })),
  ...[names.CustomResourceDefinition, names.ClusterRole].map(({ group, plural }) => ({
    verbs: ['list', 'watch'],
    group,
    resources: [plural],
  })),
  { verbs: ['create'], group: 'gantry.dev', resources: ['tasks/binding', 'plans'] },
  { verbs: ['update', 'patch'], group: 'gantry.dev', resources: ['tasks/status'] },
  // The scheduler reads node pools and writes their status, because it computes the desired size of each
  // pool.
  { verbs: read, group: 'gantry.dev', resources: ['nodepools'] },
  { verbs: ['update', 'patch'], group: 'gantry.dev', resources: ['nodepools/status'] },
  // The scheduler selects the nodes that a maintenance drains next.
  { verbs: read, group: 'gantry.dev', resources: ['nodemaintenances'] },
  { verbs: ['update'], group: 'gantry.dev', resources: ['nodemaintenances/status'] },
  // The scheduler chooses the target node of each volume move.
  { verbs: read, group: 'gantry.dev', resources: ['volumemoves'] },
  { verbs: ['update'], group: 'gantry.dev', resources: ['volumemoves/status'] },
  { verbs: ['get'], group: '', resources: ['configmaps'], ...schedulersRecord },
  // These Leases elect the leader, and record the objects in quarantine.
  {
    verbs: [...read, ...write, 'delete'],
    group: 'coordination.k8s.io',
    resources: ['leases'],
    namespace: systemNamespace,
  },
  eventRule,
];

/**
 * Permissions of a machine that is joining the cluster: it may create CertificateSigningRequests and read the
 * issued certificates.
 */
const bootstrapRule: Rule = {
  verbs: ['create', ...read],
  group: names.CertificateSigningRequest.group,
  resources: [names.CertificateSigningRequest.plural],
};

/**
 * Permissions of the ingress proxies. ingress-references.ts and gateway-references.ts further restrict which
 * Secrets they may read.
 */
const ingressRules: readonly Rule[] = [
  {
    verbs: read,
    group: names.Gateway.group,
    resources: [names.GatewayClass, names.Gateway, ...kindsWith(isRoute), names.ReferenceGrant].map(
      ({ plural }) => plural,
    ),
  },
  // Lets the ingress proxies read Namespaces. Gateway listeners use namespace labels to select the namespaces
  // from which routes may attach.
  { verbs: read, group: '', resources: ['namespaces'] },
  { verbs: read, group: 'networking.k8s.io', resources: ['ingresses', 'ingressclasses'] },
  { verbs: read, group: '', resources: ['services'] },
  { verbs: read, group: 'discovery.k8s.io', resources: ['endpointslices'] },
  { verbs: ['get'], group: '', resources: ['secrets'] },
  { verbs: read, group: '', resources: ['configmaps'], ...ingressDestinations },
  // Lets the ingress proxies report that a job is receiving traffic. These reports keep the job from being
  // scaled to zero (see verbs/scale.ts).
  { verbs: ['create'], group: 'gantry.dev', resources: ['jobs/demand'] },
];

function nodeRules(name: string): readonly Rule[] {
  return [
    { verbs: [...read, 'patch', 'delete'], group: 'gantry.dev', resources: ['tasks'] },
    // Allow the node agent to write tasks/resize, so that it can retry a deferred resize by sending an update
    // that changes nothing. This rule does not let the agent choose new resource requests, because
    // node-restriction.ts rejects any change to the task's spec.
    {
      verbs: ['get', 'update', 'patch'],
      group: 'gantry.dev',
      resources: ['tasks/status', 'tasks/resize'],
    },
    // Lets the node request a scale-up of a job that was scaled to zero (see verbs/scale.ts). The rule covers
    // all jobs, because any task on the node may connect to any Service.
    { verbs: ['create'], group: 'gantry.dev', resources: ['jobs/demand'] },
    // Lets the node request service account tokens for the tasks that it runs (see verbs/token.ts).
    { verbs: ['create'], group: '', resources: ['serviceaccounts/token'] },
    // node-restriction.ts limits which ConfigMaps, Secrets and Uploads the node may read.
    { verbs: ['get'], group: '', resources: ['configmaps', 'secrets'] },
    { verbs: ['get'], group: 'gantry.dev', resources: ['uploads'] },
    // node-restriction.ts limits these writes to the keys of the node's own encrypted volumes.
    { verbs: ['create', 'delete'], group: '', resources: ['secrets'], namespace: systemNamespace },
    // Lets the node read the pod address ranges of other nodes, so that it can route traffic to their tasks.
    { verbs: ['list', 'watch'], group: '', resources: ['configmaps'], ...nodeRanges },
    // Lets the node's supervisor read the public keys and addresses of the other machines.
    { verbs: ['list', 'watch'], group: '', resources: ['configmaps'], ...wireguardRecord },
    // Lets the node read the ConfigMap that lists revoked certificates and credential rotations.
    { verbs: ['list', 'watch'], group: '', resources: ['configmaps'], ...credentialsRecord },
    // The node reads all Services and EndpointSlices, so that it can resolve Service names and addresses for
    // its tasks.
    { verbs: read, group: '', resources: ['services'] },
    { verbs: read, group: 'discovery.k8s.io', resources: ['endpointslices'] },
    // The node reads all NetworkPolicies and determines locally which of its tasks they select and which
    // peers are allowed.
    { verbs: read, group: 'networking.k8s.io', resources: ['networkpolicies'] },
    // The node agent patches a PersistentVolume on its node to report that the volume's data has been
    // deleted.
    { verbs: [...read, 'patch'], group: '', resources: ['persistentvolumes'] },
    // The node lists its CSI drivers in its CSINode, and reads what it needs to mount their volumes.
    { verbs: ['get', ...write], group: 'storage.k8s.io', resources: ['csinodes'], name },
    { verbs: ['get'], group: 'storage.k8s.io', resources: ['csidrivers', 'volumeattachments'] },
    // The node reports in a claim's status that it has grown the file system of the claim's CSI volume.
    { verbs: ['get'], group: '', resources: ['persistentvolumeclaims'] },
    { verbs: ['update'], group: '', resources: ['persistentvolumeclaims/status'] },
    { verbs: [...read, ...write], group: '', resources: ['nodes'], name },
    { verbs: ['get', 'update', 'patch'], group: '', resources: ['nodes/status'], name },
    { verbs: ['get'], group: '', resources: ['nodes/imagepeers'], name },
    // A node may remove itself from the cluster. It then needs a new bootstrap token to rejoin.
    { verbs: ['create'], group: '', resources: ['nodes/removal'], name },
    // Lets the node check the bearer tokens of those who scrape its metrics.
    { verbs: ['create'], group: 'authentication.k8s.io', resources: ['tokenreviews'] },
    { verbs: ['create'], group: 'authorization.k8s.io', resources: ['subjectaccessreviews'] },
    // Lets a node renew its own certificates.
    { ...bootstrapRule, verbs: ['get', 'create'] },
    // A node may read the kube-system Namespace, because its UID identifies the cluster. The node may read
    // another Namespace only if it runs tasks in that namespace; node-restriction.ts enforces this.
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

/** Returns the built-in rules that apply to the user. */
export function rulesFor(user: User): readonly Rule[] {
  if (isAdmin(user)) return everything;
  if (!user.groups.includes(groupNames.authenticated)) return [];
  if (user.limit) return commonRules;
  const node = nodeNameOf(user);
  if (node !== undefined) return [...commonRules, ...nodeRules(node)];
  if (user.groups.includes(bootstrapGroup)) return [...commonRules, bootstrapRule];
  if (user.name === componentNames.controllers) return [...commonRules, ...controllerRules];
  if (isIngressProxy(user)) return [...commonRules, ...ingressRules];
  if (user.name === componentNames.scheduler) return [...commonRules, ...schedulerRules];
  return commonRules;
}

/** The path that lists the identity providers from which users can obtain tokens for this cluster. */
export const loginPath = '/login-providers';
const anonymousPaths = ['/healthz', '/livez', '/readyz', '/version', loginPath];
/**
 * Non-resource paths that every authenticated user may read: health checks, version, login providers,
 * discovery, OpenAPI, and whether the controllers run.
 */
export const commonPaths: readonly string[] = [
  ...anonymousPaths,
  '/api',
  '/apis',
  '/openapi',
  controllersStatusPath,
];

export function authorize(attributes: RequestAttributes, grants?: Pick<Grants, 'of'>): Decision {
  const { limit } = attributes.user;
  const ofCaller = limit && authorize({ ...attributes, user: limit.caller }, grants);
  if (ofCaller && !ofCaller.allowed) return ofCaller;
  const decision = 'path' in attributes ? authorizePath(attributes) : authorizeResource(attributes);
  if (decision.allowed || (grants && isGranted(attributes, grants))) return { allowed: true };
  return limit
    ? { allowed: false, reason: `the request is limited to the role edit in namespace "${limit.namespace}"` }
    : decision;
}

/**
 * Returns whether an RBAC rule allows the request. Does not consult the fixed permissions of Gantry's own
 * components.
 */
export function isGranted(attributes: RequestAttributes, grants: Pick<Grants, 'of'>): boolean {
  const rules = grants.of(attributes.user, 'path' in attributes ? undefined : bindingNamespaceOf(attributes));
  return rules.some((rule) =>
    'path' in attributes ? grantsPath(rule, attributes) : grantsResource(rule, attributes),
  );
}

/**
 * Throws unless the request is authorized: ApiError Unauthorized for anonymous requests, otherwise Forbidden
 * with the same message as Kubernetes.
 */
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
  if (isAdmin(attributes.user)) return { allowed: true };
  const reason =
    node === undefined ? proxyListDenialReason(attributes) : nodeListDenialReason(node, attributes);
  return reason === undefined ? { allowed: true } : { allowed: false, reason };
}

function ruleAllows(
  rule: Rule,
  { verb, group, resource, subresource, namespace, name, dryRun = false }: Omit<ResourceAttributes, 'user'>,
): boolean {
  const full = subresource ? `${resource}/${subresource}` : resource;
  return (
    matches(rule.verbs, verb) &&
    matches([rule.group], group) &&
    matches(rule.resources, full) &&
    (!rule.dryRun || dryRun) &&
    (rule.namespace === undefined || rule.namespace === namespace) &&
    (rule.name === undefined || (name === undefined ? namelessVerbs.includes(verb) : rule.name === name))
  );
}

function grantsPath({ verbs, nonResourceURLs = [] }: PolicyRule, { verb, path }: PathAttributes): boolean {
  const covers = (pattern: string): boolean =>
    pattern.endsWith('*') ? path.startsWith(pattern.slice(0, -1)) : path === pattern;
  return matches(verbs, verb) && nonResourceURLs.some(covers);
}

/**
 * Returns the namespace whose RoleBindings apply. A request for a Namespace object counts as a request in
 * that namespace.
 */
function bindingNamespaceOf({ namespace, group, resource, name }: ResourceAttributes): string | undefined {
  return namespace ?? (resource === names.Namespace.plural && group === '' ? name : undefined);
}

function grantsResource(
  { verbs, apiGroups = [], resources = [], resourceNames = [] }: PolicyRule,
  { verb, group, resource, subresource, name, fieldSelector }: ResourceAttributes,
): boolean {
  // A collection request with a `metadata.name` field selector counts as a request for the object with that
  // name.
  const isRequested = (one: string): boolean =>
    one === name ||
    (collectionVerbs.includes(verb) && termsOf(fieldSelector).includes(`metadata.name=${one}`));
  return (
    matches(verbs, verb) &&
    matches(apiGroups, group) &&
    (matches(resources, subresource ? `${resource}/${subresource}` : resource) ||
      (subresource !== undefined && resources.includes(`*/${subresource}`))) &&
    (resourceNames.length === 0 || resourceNames.some(isRequested))
  );
}

function matches(allowed: readonly string[], asked: string): boolean {
  return allowed.includes('*') || allowed.includes(asked);
}

/**
 * Returns the reason to deny a node's list or watch, or undefined if it is allowed. For most resources, a
 * node must use a field selector that matches only its own objects.
 */
function nodeListDenialReason(
  node: string,
  { verb, resource, fieldSelector }: ResourceAttributes,
): string | undefined {
  if (verb !== 'list' && verb !== 'watch') return undefined;
  if (['services', 'endpointslices', 'networkpolicies'].includes(resource)) return undefined;
  const isShared = [credentialsRecord, wireguardRecord].some(({ name }) =>
    termsOf(fieldSelector).includes(`metadata.name=${name}`),
  );
  if (resource === 'configmaps' && isShared) return undefined;
  const only: Record<string, string> = { nodes: node, configmaps: nodeRanges.name };
  const own = resource in only ? `metadata.name=${only[resource]}` : `spec.nodeName=${node}`;
  return termsOf(fieldSelector).includes(own)
    ? undefined
    : `a node may only ${verb} ${resource} with fieldSelector ${own}`;
}

/** Returns the reason to deny an ingress proxy's list or watch of ConfigMaps, of which it may read only one. */
function proxyListDenialReason({
  user,
  verb,
  resource,
  fieldSelector,
}: ResourceAttributes): string | undefined {
  if (resource !== 'configmaps' || !collectionVerbs.includes(verb) || !isIngressProxy(user)) return undefined;
  const own = `metadata.name=${ingressDestinations.name}`;
  return termsOf(fieldSelector).includes(own)
    ? undefined
    : `an ingress proxy may only ${verb} configmaps with fieldSelector ${own}`;
}

function termsOf(fieldSelector = ''): string[] {
  return fieldTerms(fieldSelector).map((term) => term.replace('==', '='));
}
