/**
 * Builds API discovery documents in both Kubernetes formats. Legacy discovery has one document per level
 * (/api, /apis, /apis/<group>, /apis/<group>/<version>); aggregated discovery has one each for /api and
 * /apis. Pure functions; api-documents.ts caches the serialized results.
 */
import { addToGroup } from '../../../lib/group-by.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { apiVersionOf, names } from '../../kinds/names.ts';
import type { KindNames } from '../../kinds/traits.ts';
import { workflowActions } from '../../kinds/workflows/workflow-state.ts';
import { type ReviewKind, reviewKinds } from '../access/reviews.ts';
import type { GroupVersionKind } from '../admission/reviews/subject.ts';
import { kindId } from '../objects/keys.ts';
import { scaleKind } from '../objects/scale-object.ts';

const objectVerbs = ['create', 'delete', 'deletecollection', 'get', 'list', 'patch', 'update', 'watch'];
const partVerbs = ['get', 'patch', 'update'];
const streamVerbs = ['create', 'get'];
const proxyVerbs = ['create', 'delete', 'get', 'patch', 'update'];

interface DiscoveredSubresource {
  name: string;
  verbs: readonly string[];
  kind: GroupVersionKind;
}

/**
 * A resource as listed in discovery: a stored kind, a resource of an aggregated API, or a create-only
 * resource that is not stored (reviews, plans, transactions).
 */
export interface DiscoveredResource extends KindNames {
  verbs: readonly string[];
  subresources: readonly DiscoveredSubresource[];
}

/** A kind that this server serves, or a resource of an aggregated API server. */
export type Discovered = AnyKind | DiscoveredResource;

/**
 * Returns the resources that API discovery lists: one for each of the given kinds, plus those that support
 * only `create`, such as bindings and token reviews.
 */
export function resourcesOf(kinds: readonly Discovered[]): DiscoveredResource[] {
  return withVerbResources(kinds).map(resourceOf);
}

function withVerbResources(kinds: readonly Discovered[]): Discovered[] {
  return [...kinds, ...bulkVerbs, ...reviewKinds.map(verbResource)];
}

function resourceOf(kind: Discovered): DiscoveredResource {
  return 'subresources' in kind ? kind : { verbs: objectVerbs, ...kind, subresources: subresourcesOf(kind) };
}

function verbResource(given: ReviewKind) {
  return {
    ...given,
    singular: given.kind.toLowerCase(),
    namespaced: given.namespaced ?? false,
    shortNames: [],
    categories: [],
    verbs: ['create'],
    subresources: [],
  };
}

const { group, version } = names.Task;
const bulkVerbs = [
  verbResource({ group, version, kind: 'Plan', plural: 'plans' }),
  verbResource({ group, version, kind: 'Transaction', plural: 'transactions' }),
  { ...verbResource({ group: '', version: 'v1', kind: 'Binding', plural: 'bindings' }), namespaced: true },
];

const tokenRequest = { group: 'authentication.k8s.io', version: 'v1', kind: 'TokenRequest' };

function subresourcesOf(kind: AnyKind): DiscoveredSubresource[] {
  const runs = kindId(kind) === kindId(names.Task);
  const own = (suffix: string): GroupVersionKind => ({ ...kind, kind: `${kind.kind}${suffix}` });
  return [
    ...(kind.statusSubresource ? [{ name: 'status', verbs: partVerbs, kind }] : []),
    ...(kind.scale ? [{ name: 'scale', verbs: partVerbs, kind: scaleKind }] : []),
    ...(kindId(kind) === kindId(names.Job) ? [{ name: 'demand', verbs: ['create'], kind }] : []),
    ...(kindId(kind) === kindId(names.Workflow) ? workflowActions : []).map((name) => ({
      name,
      verbs: ['create'],
      kind,
    })),
    ...(kindId(kind) === kindId(names.ServiceAccount)
      ? [{ name: 'token', verbs: ['create'], kind: tokenRequest }]
      : []),
    ...(kindId(kind) === kindId(names.CertificateSigningRequest)
      ? [{ name: 'approval', verbs: partVerbs, kind }]
      : []),
    ...(kindId(kind) === kindId(names.Namespace) ? [{ name: 'finalize', verbs: ['update'], kind }] : []),
    ...(kindId(kind) === kindId(names.Node)
      ? [
          { name: 'imagepeers', verbs: ['get'], kind },
          { name: 'proxy', verbs: ['get'], kind: own('ProxyOptions') },
          { name: 'removal', verbs: ['create'], kind },
        ]
      : []),
    ...(kindId(kind) === kindId(names.Service)
      ? [{ name: 'proxy', verbs: proxyVerbs, kind: own('ProxyOptions') }]
      : []),
    ...(runs
      ? [
          { name: 'attach', verbs: streamVerbs, kind: own('AttachOptions') },
          { name: 'binding', verbs: ['create'], kind: { ...kind, kind: 'Binding' } },
          { name: 'ephemeralcontainers', verbs: partVerbs, kind },
          { name: 'eviction', verbs: ['create'], kind: { group: 'policy', version: 'v1', kind: 'Eviction' } },
          { name: 'exec', verbs: streamVerbs, kind: own('ExecOptions') },
          { name: 'log', verbs: ['get'], kind },
          ...(kindId(kind) === kindId(names.Task)
            ? [{ name: 'messages', verbs: ['create', 'get'], kind }]
            : []),
          { name: 'portforward', verbs: streamVerbs, kind: own('PortForwardOptions') },
          { name: 'proxy', verbs: proxyVerbs, kind: own('ProxyOptions') },
          { name: 'resize', verbs: partVerbs, kind },
        ]
      : []),
  ];
}

const otherPaths = [
  '/.well-known/openid-configuration',
  '/healthz',
  '/livez',
  '/metrics',
  '/metrics/state',
  '/openapi/v2',
  '/openapi/v3',
  '/openid/v1/jwks',
  '/readyz',
  '/version',
];

/** Returns the response to `GET /`: the list of API paths. */
export function rootPaths(kinds: readonly Discovered[]): object {
  const ofGroups = namedGroups(kinds).flatMap(([name, versions]) => [
    `/apis/${name}`,
    ...[...versions.keys()].map((version) => `/apis/${name}/${version}`),
  ]);
  return { paths: ['/api', '/api/v1', '/apis', ...ofGroups, ...otherPaths].sort() };
}

/** Returns the response to `GET /api`: the versions of the core group. */
export function apiVersions(): object {
  return {
    kind: 'APIVersions',
    versions: ['v1'],
    serverAddressByClientCIDRs: [],
  };
}

/** Returns the response to `GET /apis`: the list of named API groups. */
export function apiGroupList(kinds: readonly Discovered[]): object {
  const groups = namedGroups(kinds).map(([name, versions]) => groupEntry(name, versions));
  return { kind: 'APIGroupList', apiVersion: 'v1', groups };
}

/** Returns the response to `GET /apis/<group>`, or undefined if the group does not exist. */
export function apiGroup(kinds: readonly Discovered[], name: string): object | undefined {
  const versions = groupsOf(kinds).get(name);
  if (name === '' || !versions) return undefined;
  return { kind: 'APIGroup', apiVersion: 'v1', ...groupEntry(name, versions) };
}

function groupEntry(name: string, served: Versions): object {
  const versions = [...served.keys()].map((each) => ({
    groupVersion: `${name}/${each}`,
    version: each,
  }));
  return { name, versions, preferredVersion: versions[0] };
}

/**
 * Returns the response to `GET /api/v1` or `GET /apis/<group>/<version>`, or undefined if that version is not
 * served.
 */
export function apiResourceList(
  kinds: readonly Discovered[],
  groupName: string,
  versionName: string,
): object | undefined {
  const resources = groupsOf(kinds).get(groupName)?.get(versionName)?.map(resourceOf);
  if (!resources) return undefined;
  return {
    kind: 'APIResourceList',
    apiVersion: 'v1',
    groupVersion: apiVersionOf({ group: groupName, version: versionName }),
    // List each resource before its subresources, because clients use the first entry with a matching kind.
    resources: resources.flatMap((resource) => [
      resourceEntry(resource),
      ...resource.subresources.map((part) => subresourceEntry(resource, part)),
    ]),
  };
}

function resourceEntry(resource: DiscoveredResource): object {
  const { plural, singular, namespaced, kind, verbs } = resource;
  return { name: plural, singularName: singular, namespaced, kind, verbs, ...namesOf(resource) };
}

function namesOf({ shortNames, categories }: DiscoveredResource): object {
  return {
    ...(shortNames.length > 0 ? { shortNames } : {}),
    ...(categories.length > 0 ? { categories } : {}),
  };
}

function subresourceEntry(
  resource: DiscoveredResource,
  { name, verbs, kind }: DiscoveredSubresource,
): object {
  return {
    name: `${resource.plural}/${name}`,
    singularName: '',
    namespaced: resource.namespaced,
    ...(kind.group === resource.group ? {} : { group: kind.group, version: kind.version }),
    kind: kind.kind,
    verbs,
  };
}

/** Returns the aggregated discovery document for `/api` or `/apis`, as selected by `root`. */
export function aggregatedDiscovery(
  kinds: readonly Discovered[],
  root: 'api' | 'apis',
  version: 'v2' | 'v2beta1',
): object {
  const groups = [...groupsOf(kinds)].filter(([name]) => (name === '') === (root === 'api'));
  return {
    kind: 'APIGroupDiscoveryList',
    apiVersion: `apidiscovery.k8s.io/${version}`,
    metadata: {},
    items: groups.map(([name, versions]) => ({
      metadata: { name, creationTimestamp: null },
      versions: [...versions].map(([each, resources]) => ({
        version: each,
        freshness: 'Current',
        resources: resources.map(resourceOf).map(aggregatedEntry),
      })),
    })),
  };
}

function aggregatedEntry(resource: DiscoveredResource): object {
  const { plural, singular, namespaced, verbs, subresources } = resource;
  return {
    resource: plural,
    responseKind: responseKind(resource),
    scope: namespaced ? 'Namespaced' : 'Cluster',
    singularResource: singular,
    verbs,
    ...namesOf(resource),
    ...(subresources.length === 0
      ? {}
      : {
          subresources: subresources.map(({ name, kind, verbs: partOf }) => ({
            subresource: name,
            responseKind: responseKind(kind),
            verbs: partOf,
          })),
        }),
  };
}

function responseKind({ group, version, kind }: GroupVersionKind): GroupVersionKind {
  return { group, version, kind };
}

/** The resources of an API group by version. The first version is the newest, and is preferred. */
type Versions = Map<string, Discovered[]>;

/** Sorts resources by API group and version, both in registration order. */
function groupsOf(kinds: readonly Discovered[]): Map<string, Versions> {
  const groups = new Map<string, Versions>();
  for (const resource of withVerbResources(kinds)) {
    let versions = groups.get(resource.group);
    if (!versions) groups.set(resource.group, (versions = new Map()));
    addToGroup(versions, resource.version, resource);
  }
  return groups;
}

function namedGroups(kinds: readonly Discovered[]): [string, Versions][] {
  return [...groupsOf(kinds)].filter(([name]) => name !== '');
}

export interface ServedVersion {
  group: string;
  version: string;
  /** Whether the group contains custom resources. */
  isCustom: boolean;
}

/** Returns every served group and version, by the name of its APIService. */
export function versionsIn(kinds: readonly AnyKind[]): Map<string, ServedVersion> {
  const custom = new Set(
    kinds.filter(({ storageVersion }) => storageVersion !== undefined).map(({ group }) => group),
  );
  const versions = new Map<string, ServedVersion>();
  for (const { group, version } of withVerbResources(kinds))
    versions.set(`${version}.${group}`, { group, version, isCustom: custom.has(group) });
  return versions;
}
