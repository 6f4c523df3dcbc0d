import { describe, expect, test } from 'vitest';
import type { AnyKind } from '../../../../api/kinds/define-kind.ts';
import { builtinKinds } from '../../../../api/kinds/registry.ts';
import { affinityTo, hasDataAnnotation } from '../../../../api/kinds/storage/volume-names.ts';
import { usedBytesAnnotation } from '../../../../api/kinds/storage/volume-size.ts';
import type { AnyObject } from '../../../../api/meta/object-meta.ts';
import { authorize, requireAuthorized, type Verb } from '../../../../api/server/access/authorize.ts';
import { type Change, nodeDenialReason } from '../../../../api/server/access/node-restriction.ts';
import { anonymousUser, type User } from '../../../../api/server/user.ts';
import { reasonOf } from '../../../reason-of.ts';

const named = (name: string, ...groups: string[]): User => ({
  name,
  groups: [...groups, 'system:authenticated'],
});
const admin = named('gantry-admin', 'system:masters');
const controllers = named('system:gantry-controllers', 'system:gantry');
const scheduler = named('system:gantry-scheduler', 'system:gantry');
const apiServer = named('system:gantry-apiserver', 'system:gantry');
const nodeA = named('system:node:a', 'system:nodes');
const ingressProxy = named('system:serviceaccount:kube-system:ingress');
const stranger = named('mallory');
/** Grants for a cluster without role bindings. */
const noGrants = { of: () => [] };
const everybodyButAdmin = { controllers, scheduler, apiServer, nodeA, stranger, anonymousUser };

const verbs: readonly Verb[] = [
  'get',
  'list',
  'watch',
  'create',
  'update',
  'patch',
  'delete',
  'deletecollection',
];

/**
 * Returns whether the user may make `request`, which has the form `verb group/resource[/subresource]
 * [[namespace/]name]`.
 */
function may(user: User, request: string, fieldSelector?: string): boolean {
  const [verb = '', target = '', object] = request.split(' ');
  const [group = '', resource = '', subresource] = target.split('/');
  const [namespace, name] = object?.includes('/') ? object.split('/') : [undefined, object];
  return authorize({
    user,
    verb,
    group,
    resource,
    ...(subresource ? { subresource } : {}),
    ...(namespace ? { namespace } : {}),
    ...(name ? { name } : {}),
    ...(fieldSelector === undefined ? {} : { fieldSelector }),
  }).allowed;
}

describe('the built-in authorization rules', () => {
  test('allow an administrator every verb on every kind', () => {
    for (const kind of builtinKinds) {
      for (const verb of verbs) expect(may(admin, `${verb} ${kind.group}/${kind.plural} x`)).toBe(true);
    }
    expect(authorize({ user: admin, verb: 'get', path: '/metrics' }).allowed).toBe(true);
  });

  test('allow an unknown user only self reviews', () => {
    for (const user of [stranger, apiServer]) {
      for (const kind of builtinKinds) {
        for (const verb of verbs) expect(may(user, `${verb} ${kind.group}/${kind.plural}`)).toBe(false);
      }
      expect(may(user, 'create authorization.k8s.io/selfsubjectaccessreviews')).toBe(true);
      expect(may(user, 'create authentication.k8s.io/selfsubjectreviews')).toBe(true);
    }
  });

  test.each<[keyof typeof everybodyButAdmin, string, boolean]>([
    ['controllers', 'create gantry.dev/tasks default/', true],
    ['controllers', 'create gantry.dev/jobs default/', true],
    ['controllers', 'create gantry.dev/cronjobs default/', false],
    ['controllers', 'patch gantry.dev/jobs/status default/web', true],
    ['controllers', 'delete /configmaps default/x', true],
    ['controllers', 'patch /nodes/status n1', true],
    ['controllers', 'create gantry.dev/tasks/binding default/web-0-0', false],
    ['controllers', 'create gantry.dev/plans', false],
    ['controllers', 'create /secrets default/', true],
    ['controllers', 'create /nodes', false],
    // The hooks of volume backups run through exec.
    ['controllers', 'create gantry.dev/tasks/exec default/web-0-0', true],
    ['controllers', 'create gantry.dev/tasks/portforward default/web-0-0', false],
    ['scheduler', 'create gantry.dev/tasks/exec default/web-0-0', false],
    ['nodeA', 'create gantry.dev/tasks/exec default/web-0-0', false],
    ['scheduler', 'list gantry.dev/tasks', true],
    ['scheduler', 'watch /nodes', true],
    ['scheduler', 'create gantry.dev/plans', true],
    ['scheduler', 'create gantry.dev/tasks/binding default/web-0-0', true],
    ['scheduler', 'patch gantry.dev/tasks/status default/web-0-0', true],
    ['scheduler', 'create /events default/', true],
    ['scheduler', 'get /events default/x', true],
    ['scheduler', 'list /events default/', false],
    ['scheduler', 'update coordination.k8s.io/leases kube-system/gantry-scheduler', true],
    ['scheduler', 'update coordination.k8s.io/leases kube-node-lease/n1', false],
    ['scheduler', 'delete gantry.dev/tasks default/web-0-0', false],
    ['scheduler', 'delete gantry.dev/jobs default/web', false],
    ['scheduler', 'patch gantry.dev/tasks default/web-0-0', false],
    ['scheduler', 'patch /nodes n1', false],
    ['scheduler', 'get /secrets default/x', false],
    ['scheduler', 'get /configmaps default/x', false],
    ['anonymousUser', 'create authentication.k8s.io/selfsubjectreviews', false],
    ['anonymousUser', 'get /nodes n1', false],
  ])('%s: %s → %s', (who, request, allowed) => {
    expect(may(everybodyButAdmin[who], request)).toBe(allowed);
  });

  test('that name one object do not grant all objects of its kind', () => {
    expect(may(stranger, 'get /configmaps kube-public/gantry-ingress-authority')).toBe(true);
    expect(may(stranger, 'get /configmaps kube-public/')).toBe(false);
    expect(may(controllers, 'approve certificates.k8s.io/signers')).toBe(false);
    expect(may(nodeA, 'patch /nodes')).toBe(false);
  });

  test.each<[string, boolean, string?]>([
    ['watch /configmaps kube-system/', true, 'metadata.name=gantry-ingress-destinations'],
    ['list /configmaps kube-system/', false],
    ['list /configmaps kube-system/', false, 'metadata.name=gantry-credentials'],
    ['list /configmaps default/', false, 'metadata.name=gantry-ingress-destinations'],
    ['list /secrets default/', false],
    ['list /services', true],
  ])('an ingress proxy: %s → %s %s', (request, allowed, fieldSelector) => {
    expect(may(ingressProxy, request, fieldSelector)).toBe(allowed);
  });

  test('open health paths to all, discovery to authenticated users and metrics to administrators', () => {
    const path = (user: User, where: string, verb = 'get') => authorize({ user, verb, path: where }).allowed;
    for (const where of ['/healthz', '/livez', '/readyz', '/readyz/store', '/version'])
      expect(path(anonymousUser, where)).toBe(true);
    for (const where of ['/api', '/apis', '/apis/gantry.dev', '/openapi/v3', '/openapi/v2', '/metrics', '/'])
      expect(path(anonymousUser, where)).toBe(false);
    for (const where of ['/api', '/api/v1', '/apis/gantry.dev/v1', '/openapi/v3/api/v1', '/version'])
      expect(path(stranger, where)).toBe(true);
    expect(path(stranger, '/metrics')).toBe(false);
    expect(path(stranger, '/healthzz')).toBe(false);
    expect(path(stranger, '/api', 'post')).toBe(false);
  });

  test('name the user, verb, resource and namespace in a denial, as Kubernetes does', () => {
    const error = reasonOf(() =>
      requireAuthorized(
        {
          user: stranger,
          verb: 'get',
          group: 'gantry.dev',
          resource: 'jobs',
          namespace: 'default',
          name: 'web',
        },
        noGrants,
      ),
    );
    expect(error.message).toBe(
      'jobs.gantry.dev "web" is forbidden: User "mallory" cannot get resource "jobs" in API group "gantry.dev" in the namespace "default"',
    );
    expect(error.details).toEqual({ group: 'gantry.dev', kind: 'jobs', name: 'web' });
  });

  test('reject a request without credentials as Unauthorized', () => {
    const error = reasonOf(() =>
      requireAuthorized({ user: anonymousUser, verb: 'list', group: '', resource: 'nodes' }, noGrants),
    );
    expect(error.reason).toBe('Unauthorized');
  });
});

describe('a node', () => {
  test.each<[string, boolean, string?]>([
    ['list gantry.dev/tasks', false],
    ['list gantry.dev/tasks', true, 'spec.nodeName=a'],
    ['watch gantry.dev/tasks', true, 'status.phase!=Failed,spec.nodeName==a'],
    ['watch gantry.dev/tasks', false, 'spec.nodeName=b'],
    ['watch gantry.dev/tasks', false, 'spec.nodeName!=a'],
    ['list gantry.dev/tasks default/', false, 'spec.nodeName=ab'],
    ['list gantry.dev/tasks', false, 'metadata.name!=x\\,spec.nodeName=a'],
    ['deletecollection gantry.dev/tasks default/', false, 'spec.nodeName=a'],
    ['create gantry.dev/tasks default/', false],
    ['create gantry.dev/plans', false],
    ['create gantry.dev/tasks/binding default/web-0-0', false],
    ['patch gantry.dev/tasks/status default/web-0-0', true],
    ['get /nodes a', true],
    ['get /nodes b', false],
    ['list /nodes', false],
    ['watch /nodes', true, 'metadata.name=a'],
    ['patch /nodes/status a', true],
    ['patch /nodes/status b', false],
    ['delete /nodes a', false],
    ['update coordination.k8s.io/leases kube-node-lease/a', true],
    ['update coordination.k8s.io/leases kube-node-lease/b', false],
    ['update coordination.k8s.io/leases kube-system/a', false],
    ['create /events default/', true],
    ['list /events default/', false],
    // node-references.test.ts checks which Secrets a node may read.
    ['get /secrets default/x', true],
    ['list /secrets default/', false],
    ['update /secrets default/x', false],
    ['list /configmaps default/', false],
    ['watch /configmaps kube-system/', true, 'metadata.name=gantry-node-ranges'],
    ['watch /configmaps kube-system/', true, 'metadata.name=gantry-credentials'],
    ['watch /configmaps default/', false, 'metadata.name=gantry-credentials'],
    ['watch /configmaps', false, 'metadata.name=gantry-credentials'],
    ['watch /configmaps kube-system/', false, 'metadata.name=x'],
    ['watch /configmaps default/', false, 'metadata.name=gantry-node-ranges'],
    ['watch /configmaps', false, 'metadata.name=gantry-node-ranges'],
    ['get gantry.dev/jobs default/web', false],
  ])('a: %s → %s %s', (request, allowed, fieldSelector) => {
    expect(may(nodeA, request, fieldSelector)).toBe(allowed);
  });

  test.each<[string, User]>([
    ['the name without the group', named('system:node:a')],
    ['the group without the name', named('a', 'system:nodes')],
    ['an empty node name', named('system:node:', 'system:nodes')],
  ])('is not recognized from %s', (_name, user) => {
    expect(may(user, 'get /nodes a')).toBe(false);
    expect(may(user, 'list gantry.dev/tasks', 'spec.nodeName=')).toBe(false);
  });
});

/** Returns an object of the kind. If objects of that kind can belong to a node, it belongs to `node`. */
function objectOf(kind: AnyKind, node: string): AnyObject {
  const belongs: Record<string, object> = {
    tasks: { metadata: { name: 'web-0-0', namespace: 'default' }, spec: { nodeName: node } },
    nodes: { metadata: { name: node }, spec: {} },
    csinodes: { metadata: { name: node }, spec: {} },
    volumeattachments: { metadata: { name: 'x' }, spec: { nodeName: node } },
    leases: { metadata: { name: node, namespace: 'kube-node-lease' }, spec: {} },
    persistentvolumes: { metadata: { name: 'x' }, spec: { nodeAffinity: affinityTo(node) } },
  };
  const own = belongs[kind.plural] ?? { metadata: { name: 'x', namespace: 'default' } };
  return { apiVersion: kind.version, kind: kind.kind, ...own } as AnyObject;
}

/** Returns whether both the authorizer and the node restriction allow node "a" this request. */
function allowedToNodeA(kind: AnyKind, verb: Verb, object: AnyObject, subresource?: string): boolean {
  const { name, namespace } = object.metadata;
  const decision = authorize({
    user: nodeA,
    verb,
    group: kind.group,
    resource: kind.plural,
    fieldSelector: kind.plural === 'nodes' ? 'metadata.name=a' : 'spec.nodeName=a',
    ...(subresource === undefined ? {} : { subresource }),
    ...(namespace === undefined ? {} : { namespace }),
    ...(verb === 'create' ? {} : { name }),
  });
  const writes = verb === 'create' || verb === 'update' || verb === 'patch';
  const refusal = nodeDenialReason(nodeA, kind, {
    verb,
    ...(subresource === undefined ? {} : { subresource }),
    ...(writes ? { object } : {}),
    ...(verb === 'create' ? {} : { old: object }),
  });
  return decision.allowed && refusal === undefined;
}

describe('a stolen node credential', () => {
  const cells = builtinKinds
    .filter(({ plural }) => plural !== 'events')
    .flatMap((kind) =>
      verbs
        // The required field selector restricts lists and watches (tested above); there is no check per
        // object.
        .filter((verb) => verb !== 'list' && verb !== 'watch')
        // Every node may read these kinds: it resolves all Service names and finds the NetworkPolicies and
        // CSIDrivers for its tasks.
        .filter(
          (verb) =>
            !(
              verb === 'get' &&
              ['services', 'endpointslices', 'networkpolicies', 'csidrivers'].includes(kind.plural)
            ),
        )
        .flatMap((verb) =>
          [undefined, 'status', 'scale', 'binding', 'token', 'imagepeers'].map(
            (part) => [kind, verb, part] as const,
          ),
        ),
    );

  test.each(
    cells.map(
      ([kind, verb, part]) => [`${verb} ${kind.plural}${part ? `/${part}` : ''}`, kind, verb, part] as const,
    ),
  )('of node a cannot %s of node b', (_name, kind, verb, part) => {
    expect(allowedToNodeA(kind, verb, objectOf(kind, 'b'), part)).toBe(false);
  });

  test('of node a can do its own work', () => {
    const [task, node, lease] = ['tasks', 'nodes', 'leases'].map((plural) => {
      const kind = builtinKinds.find((each) => each.plural === plural)!;
      return { kind, own: objectOf(kind, 'a') };
    });
    expect(allowedToNodeA(task!.kind, 'patch', task!.own, 'status')).toBe(true);
    expect(allowedToNodeA(task!.kind, 'delete', task!.own)).toBe(true);
    expect(allowedToNodeA(task!.kind, 'get', task!.own)).toBe(true);
    expect(allowedToNodeA(node!.kind, 'create', node!.own)).toBe(true);
    expect(allowedToNodeA(node!.kind, 'patch', node!.own, 'status')).toBe(true);
    expect(allowedToNodeA(lease!.kind, 'create', lease!.own)).toBe(true);
    expect(allowedToNodeA(lease!.kind, 'update', lease!.own)).toBe(true);
  });

  const nodeKind = builtinKinds.find(({ plural }) => plural === 'nodes')!;
  const taskKind = builtinKinds.find(({ plural }) => plural === 'tasks')!;
  const volumeKind = builtinKinds.find(({ plural }) => plural === 'persistentvolumes')!;
  const volume = (annotations: Record<string, string>): AnyObject => {
    const object = objectOf(volumeKind, 'a');
    return { ...object, metadata: { ...object.metadata, annotations } };
  };
  const own = objectOf(nodeKind, 'a');
  const ownTask = objectOf(taskKind, 'a');
  const owner = { apiVersion: 'v1', kind: 'Namespace', name: 'gone', uid: 'gone' };
  const withSpec = (spec: object): AnyObject => ({ ...own, spec: { ...spec } });
  const withLabels = (labels: Record<string, string>): AnyObject => ({
    ...own,
    metadata: { ...own.metadata, labels },
  });

  test.each<[string, AnyKind, AnyObject, AnyObject, boolean]>([
    ['taint itself', nodeKind, withSpec({ taints: [{ key: 'x', effect: 'NoSchedule' }] }), own, true],
    ['remove its taints', nodeKind, own, withSpec({ taints: [{ key: 'x', effect: 'NoSchedule' }] }), false],
    ['say which addresses its tasks have', nodeKind, withSpec({ podCIDR: '10.88.1.0/24' }), own, true],
    [
      'say others later',
      nodeKind,
      withSpec({ podCIDR: '10.0.0.0/8' }),
      withSpec({ podCIDR: '10.88.1.0/24' }),
      false,
    ],
    ['uncordon itself', nodeKind, own, withSpec({ unschedulable: true }), false],
    ['relabel itself', nodeKind, withLabels({ pool: 'trusted' }), own, false],
    ['remove a label', nodeKind, own, withLabels({ pool: 'untrusted' }), false],
    ['take a role', nodeKind, withLabels({ 'node-role.kubernetes.io/control-plane': '' }), own, false],
    ['say its host name', nodeKind, withLabels({ 'kubernetes.io/hostname': 'a' }), own, true],
    [
      'name an owner to be removed with',
      nodeKind,
      { ...own, metadata: { ...own.metadata, ownerReferences: [owner] } },
      own,
      false,
    ],
    ['say its volume has data', volumeKind, volume({ [hasDataAnnotation]: 'true' }), volume({}), true],
    ['annotate its volume otherwise', volumeKind, volume({ 'a.b/c': 'd' }), volume({}), false],
    ['give its task away', taskKind, objectOf(taskKind, 'b'), ownTask, false],
    ['take over a task', taskKind, ownTask, objectOf(taskKind, 'b'), false],
    [
      'change the spec of its task',
      taskKind,
      { ...ownTask, spec: { nodeName: 'a', priority: 9 } },
      ownTask,
      false,
    ],
    [
      'take a finalizer off its task',
      taskKind,
      ownTask,
      { ...ownTask, metadata: { ...ownTask.metadata, finalizers: ['a.b/c'] } },
      true,
    ],
  ])('is allowed or denied as expected when it tries to %s', (_name, kind, object, old, allowed) => {
    expect(nodeDenialReason(nodeA, kind, { verb: 'patch', object, old }) === undefined).toBe(allowed);
  });

  test('can add a CSI topology label, but can neither change nor remove it', () => {
    const inZone = (zone: string) => withLabels({ 'topology.csi.example.com/zone': zone });
    const denial = (object: AnyObject, old: AnyObject) =>
      nodeDenialReason(nodeA, nodeKind, { verb: 'patch', object, old });
    expect(denial(inZone('x'), own)).toBeUndefined();
    expect(denial(inZone('y'), inZone('x'))).toContain('may not set the label');
    expect(denial(own, inZone('x'))).toContain('may not set the label');
  });

  /** Returns whether node "a" may make the change to an object that the tasks of node `usedOn` reference. */
  function allows(plural: string, change: Change, usedOn = 'a'): boolean {
    const kind = builtinKinds.find((each) => each.plural === plural)!;
    const isReferenced = (node: string) => node === usedOn;
    return nodeDenialReason(nodeA, kind, { ...change, isReferenced }) === undefined;
  }

  test('can read a CSI volume that its tasks use, and can change only its usage', () => {
    const old = { ...volume({}), spec: { csi: { driver: 'x', volumeHandle: 'own' } } };
    const object = { ...volume({ [usedBytesAnnotation]: '5' }), spec: old.spec };
    const redirected = { ...object, spec: { csi: { driver: 'x', volumeHandle: 'other' } } };
    for (const change of [{ verb: 'get', old } as const, { verb: 'patch', object, old } as const]) {
      expect(allows('persistentvolumes', change)).toBe(true);
      expect(allows('persistentvolumes', change, 'b')).toBe(false);
    }
    expect(allows('persistentvolumes', { verb: 'patch', object: redirected, old })).toBe(false);
  });

  test('can report the expansion of a claim that its tasks use, and nothing else in its status', () => {
    const old = { ...volume({}), status: { phase: 'Bound', capacity: { storage: '1Gi' } } };
    const report = (status: object): Change => ({
      verb: 'update',
      subresource: 'status',
      object: { ...old, status: { ...old.status, ...status } },
      old,
    });
    const expansion = report({ capacity: { storage: '2Gi' } });
    expect(allows('persistentvolumeclaims', { verb: 'get', old })).toBe(true);
    expect(allows('persistentvolumeclaims', expansion)).toBe(true);
    expect(allows('persistentvolumeclaims', expansion, 'b')).toBe(false);
    expect(allows('persistentvolumeclaims', report({ phase: 'Lost' }))).toBe(false);
  });

  test.each<[Verb, object, boolean]>([
    ['create', { signerName: 'kubernetes.io/kubelet-serving' }, true],
    ['create', { signerName: 'gantry.dev/service' }, true],
    ['create', { signerName: 'kubernetes.io/kube-apiserver-client' }, false],
    ['get', { username: 'system:node:a' }, true],
    ['get', { username: 'system:node:b' }, false],
  ])('may %s a signing request with %j: %s', (verb, spec, allowed) => {
    const change = verb === 'create' ? { object: withSpec(spec) } : { old: withSpec(spec) };
    expect(allows('certificatesigningrequests', { verb, ...change })).toBe(allowed);
  });

  test.each<[string, Change]>([
    ['nodes', { verb: 'delete', old: own }],
    ['nodes', { verb: 'deletecollection', old: own }],
    ['tasks', { verb: 'create', object: ownTask }],
    ['events', { verb: 'delete', old: { ...own, source: { host: 'a' } } }],
  ])('cannot create or delete its own %s, even if a role allows it (%#)', (plural, change) => {
    expect(allows(plural, change)).toBe(false);
  });

  test('can read Services, but cannot change them even if a role allows it', () => {
    expect(allows('services', { verb: 'get', old: own })).toBe(true);
    expect(allows('services', { verb: 'patch', object: own, old: own })).toBe(false);
  });

  test('cannot register a node with a role label', () => {
    const object = withLabels({ 'node-role.kubernetes.io/control-plane': '' });
    expect(nodeDenialReason(nodeA, nodeKind, { verb: 'create', object })).toContain('node-role');
    expect(
      nodeDenialReason(nodeA, nodeKind, { verb: 'create', object: withLabels({ pool: 'x' }) }),
    ).toBeUndefined();
  });

  test('is subject to restrictions that do not apply to other users', () => {
    expect(nodeDenialReason(admin, nodeKind, { verb: 'delete', old: own })).toBeUndefined();
  });
});
