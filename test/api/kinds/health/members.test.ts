/** Removes and breaks each member of each composite object, which must then not be Healthy (R13). */

import { describe, expect, test } from 'vitest';
import { memberOf } from '../../../../api/kinds/applications/application-state.ts';
import { optionalKindsOf } from '../../../../api/kinds/health/applications.ts';
import { healthOf, relatedKindsOf } from '../../../../api/kinds/health/health.ts';
import { isKind } from '../../../../api/kinds/health/related.ts';
import { type BuiltinNames, names } from '../../../../api/kinds/names.ts';
import type { AnyObject } from '../../../../api/meta/object-meta.ts';
import { isTemporary } from '../../../../operations/apps/apply-release.ts';
import { among, earlier, having, type Sample, sampleOf } from './samples.ts';

type ByRule<T> = Partial<Record<BuiltinNames['traits']['health'], T>>;

const failing = (type: string): Sample => ({ status: having(type, { status: 'False' }) });
const stalled = failing('Progressing');

/** What breaks an object. A new kind of member fails the tests until its rule has an entry. */
const faults: ByRule<Sample> = {
  task: { status: { phase: 'Unknown' } },
  job: { status: { problem: { state: 'Unavailable', reason: 'OOMKilled', message: '' } } },
  batchJob: { status: having('Failed') },
  workflow: { status: { phase: 'Failed' } },
  backfill: { status: having('Failed') },
  operation: { status: { phase: 'Failed' } },
  snapshot: { status: { error: {} } },
  replicated: stalled,
  replicaSet: stalled,
  daemonSet: stalled,
  fleetDeployment: stalled,
  cron: { status: { lastFailure: { time: earlier, reason: 'Error' } } },
  batchCronJob: { status: { lastScheduleTime: earlier } },
  node: failing('Ready'),
  reservation: failing('Accepted'),
  autoscaler: failing('AbleToScale'),
  probe: { status: { state: 'Down' } },
  claim: { status: { phase: 'Lost' } },
  backupSchedule: failing('Ready'),
  service: { spec: { ports: [{ port: 80, targetPort: 'typo' }] } },
  ingress: { metadata: { annotations: { 'gantry.dev/problems': 'HostTaken: taken' } } },
  gateway: failing('Accepted'),
  route: { status: { parents: [failing('Accepted').status] } },
};

/** All samples have one name and one UID, so these fields connect any composite object to its members. */
const ownerReferences = [{ uid: 'web' }];
const links: ByRule<Sample> = {
  task: { metadata: { ownerReferences, labels: { app: 'web' } }, status: having('Ready') },
  job: {
    metadata: { ownerReferences },
    spec: { template: { metadata: { labels: { db: 'web' } }, spec: { containers: [] } } },
  },
  nodePool: { status: { nodes: 1, machines: [{ phase: 'Joined', node: 'web' }] } },
  ingress: { spec: { defaultBackend: { service: { name: 'web' } } } },
  route: { spec: { rules: [{ backendRefs: [{ name: 'web' }] }] } },
};

function linked(kind: BuiltinNames, change: Sample = {}): AnyObject {
  const { metadata, spec, status } = links[kind.traits.health] ?? {};
  return sampleOf(kind, {
    metadata: { uid: 'web', ...metadata, ...change.metadata },
    spec: { ...spec, ...change.spec },
    status: { ...status, ...change.status },
  });
}

const kinds: BuiltinNames[] = Object.values(names);
const broken = (kind: BuiltinNames): AnyObject[] => [linked(kind, faults[kind.traits.health])];
const removed = (): AnyObject[] => [];

/** Returns an object of every kind, with one member changed. A job and its task fail together. */
function cluster(member?: { group: string; kind: string }, change = broken): AnyObject[] {
  const changed = kinds.filter(({ group, kind }) => group === member?.group && kind === member.kind);
  if ([names.Job, names.Task, names.Pod].some((kind) => changed.includes(kind)))
    changed.push(names.Job, names.Task);
  return kinds.flatMap((kind) => (changed.includes(kind) ? change(kind) : linked(kind)));
}

/** Passes only the kinds that a client would list for the object. */
function stateOf(object: AnyObject, others: AnyObject[], mayReadAll = true): string | undefined {
  const read = new Set([...relatedKindsOf(object), ...(mayReadAll ? optionalKindsOf(object) : [])]);
  const listed = [...read].flatMap((kind) => others.filter((each) => isKind(each, kind)));
  return healthOf(object, { ...among(...listed), hasRead: (kind) => read.has(kind) })?.state;
}

function applicationOf(...members: (BuiltinNames | AnyObject)[]): AnyObject {
  const objects = members
    .map((each) => ('metadata' in each ? each : linked(each)))
    .map((each) => ({ ...memberOf(each), run: isTemporary(each) }));
  return linked(names.Application, { status: { objects } });
}

// The exceptions are listed by name. A selection by traits would share the mistakes of the code under test.
const generated = [
  'ControllerRevision',
  'Endpoints',
  'EndpointSlice',
  'Event',
  'Lease',
  'StoredImage',
  'Upload',
];
const runs: BuiltinNames[] = [
  names.BatchJob,
  names.Workflow,
  names.Backfill,
  names.VolumeRestore,
  names.VolumeMove,
];

describe.each(kinds.filter(({ namespaced }) => namespaced))(
  'an application with a $kind of $group $version',
  (member) => {
    const application = applicationOf(member);
    const mayGo = generated.includes(member.kind) || runs.includes(member);

    test(`${mayGo ? 'stays Healthy' : 'has a problem'} once that is removed`, () => {
      expect(stateOf(application, cluster())).toBe('Healthy');
      expect(stateOf(application, cluster(member, removed))).toMatch(
        mayGo ? /Healthy/ : /Degraded|Unavailable/,
      );
    });

    if (member.traits.health === 'conditions' || member === names.Application) return;
    test('has a problem once that is broken', () => {
      expect(stateOf(application, cluster(member, broken))).toMatch(/Degraded|Unavailable/);
    });
  },
);

test('the members of a nested application are missing only for a user who may list them', () => {
  const related = (hidden: string) => ({
    ...among(applicationOf(names.Deployment)),
    hasRead: ({ kind }: { kind: string }) => kind !== hidden,
  });
  expect(healthOf(applicationOf(names.Application), related('Secret'))?.state).toBe('Degraded');
  expect(healthOf(applicationOf(names.Application), related('Deployment'))?.state).toBe('Healthy');
});

test.each([names.Job, names.StatefulSet])(
  'an application is Degraded if a task of its $kind fills a claim',
  (kind) => {
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'web' } }];
    const task = linked(names.Task, { spec: { volumes } });
    const claim = linked(names.PersistentVolumeClaim, { status: having('AlmostFull') });
    const others = cluster().filter(({ kind }) => kind !== task.kind && kind !== claim.kind);
    expect(stateOf(applicationOf(kind), [...others, task, claim])).toBe('Degraded');
    expect(stateOf(applicationOf(kind), [...others, linked(names.Task), claim])).toBe('Healthy');
    expect(stateOf(applicationOf(kind), [...others, task, claim], false)).toBe('Healthy');
  },
);

test('of two degraded claims, an application reports the one that cannot grow', () => {
  const claims = ['AlmostFull', 'NodeResizeError'].map((type, at) =>
    linked(names.PersistentVolumeClaim, { metadata: { name: `data-${at}` }, status: having(type) }),
  );
  const related = { ...among(...claims), hasRead: () => true };
  expect(healthOf(applicationOf(...claims), related)?.reason).toBe('ResizeFailed');
});

test('hooks, Pods that finish and unreadable Secrets are not missing', () => {
  const hook = linked(names.ConfigMap, { metadata: { annotations: { 'helm.sh/hook': 'pre-install' } } });
  const pod = linked(names.Pod, { spec: { restartPolicy: 'Never' } });
  expect(stateOf(applicationOf(hook, pod), [])).toBe('Healthy');
  expect(stateOf(applicationOf(names.Secret), [], false)).toBe('Healthy');
});

test.each([
  [undefined, 'Healthy'],
  [false, 'Degraded'],
])('a deleted ConfigMap that a deployer listed with run: %s gives %s', (run, state) => {
  const status = { observedGeneration: 2, objects: [{ ...memberOf(linked(names.ConfigMap)), run }] };
  const application = linked(names.Application, { spec: { source: { interval: '1m' } }, status });
  expect(stateOf(application, [linked(names.Job, { metadata: { name: 'web-deployer' } })])).toBe(state);
});

const notComposite: ByRule<string> = {
  pod: 'a Pod is its Task',
  claim: 'tasks use a claim, and are not part of it',
};

describe.each(
  kinds.filter(
    (kind) =>
      relatedKindsOf(linked(kind)).length > 0 &&
      !notComposite[kind.traits.health] &&
      kind !== names.Application,
  ),
)('a $kind of $group', (kind) => {
  const object = linked(kind);
  const members = relatedKindsOf(object);

  test.each(members)('has a problem once its $kind is broken', (member) => {
    expect(stateOf(object, cluster())).toBe('Healthy');
    expect(stateOf(object, cluster(member, broken))).toMatch(/Degraded|Unavailable/);
  });

  // The controller of a kind with a template notices a deleted job, and reports the result in the status.
  if (kind.traits.template) return;
  test.each(members)('has a problem once its $kind is removed', (member) => {
    expect(stateOf(object, cluster(member, removed))).toMatch(/Degraded|Unavailable/);
  });
});

test('an application is Suspended only if none of its workloads runs', () => {
  const others = cluster(names.Job, (kind) => [linked(kind, { spec: { replicas: 0 } })]);
  expect(stateOf(applicationOf(names.Job), others)).toBe('Suspended');
  expect(stateOf(applicationOf(names.Job, names.FleetDeployment), others)).toBe('Healthy');
});

test.each([
  [{}, 'Healthy'],
  [{ db: 'web', role: 'replica' }, 'Healthy'],
  [{ 'statefulset.kubernetes.io/pod-name': 'web-1' }, 'Healthy'],
  [{ db: 'typo' }, 'Degraded'],
  [{ typo: 'web' }, 'Degraded'],
])('a Service with the idle selector %j leaves its application %s', (selector, state) => {
  const others = cluster(names.Service, (kind) => [linked(kind, { spec: { selector } })]);
  expect(stateOf(applicationOf(names.Job, names.Service), others)).toBe(state);
});

test('the headless Service of a deleted run harms no application', () => {
  const service = linked(names.Service, { spec: { clusterIP: 'None' } });
  expect(stateOf(applicationOf(names.BatchJob, service), [service])).toBe('Healthy');
});

test('the health of an application needs no permission for kinds that it lacks', () => {
  expect(relatedKindsOf(applicationOf(names.Deployment)).map(({ kind }) => kind)).toEqual([
    'Job',
    'Deployment',
  ]);
});
