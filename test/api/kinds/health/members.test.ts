/** Removes and breaks each member of each composite object, which must then not be Healthy (R13). */

import { describe, expect, test } from 'vitest';
import { healthOf, relatedKindsOf } from '../../../../api/kinds/health/health.ts';
import { isKind } from '../../../../api/kinds/health/related.ts';
import { apiVersionOf, type BuiltinNames, kindsWith, names } from '../../../../api/kinds/names.ts';
import type { AnyObject } from '../../../../api/meta/object-meta.ts';
import { among, earlier, having, type Sample, sampleOf, samples } from './samples.ts';

type ByRule<T> = Partial<Record<BuiltinNames['traits']['health'], T>>;

const failing = (type: string): Sample => ({ status: having(type, { status: 'False' }) });
const stalled = failing('Progressing');

/** What breaks an object. A new kind of member fails the tests until its rule has an entry. */
const faults: ByRule<Sample> = {
  task: { status: { phase: 'Unknown' } },
  job: { status: { problem: { state: 'Unavailable', reason: 'OOMKilled', message: '' } } },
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
  job: { metadata: { ownerReferences } },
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

const kinds = kindsWith(
  ({ health }) => health !== 'conditions' && samples[health as keyof typeof samples] !== 'finite',
);
const broken = (kind: BuiltinNames): AnyObject[] => [linked(kind, faults[kind.traits.health])];
const removed = (): AnyObject[] => [];

/** Returns an object of every kind, with one member changed. A job and its task fail together. */
function cluster(member?: { group: string; kind: string }, change = broken): AnyObject[] {
  const changed = kinds.filter(({ group, kind }) => group === member?.group && kind === member.kind);
  if (changed.includes(names.Job) || changed.includes(names.Task)) changed.push(names.Job, names.Task);
  return kinds.flatMap((kind) => (changed.includes(kind) ? change(kind) : linked(kind)));
}

/** Passes only the kinds that a client would list for the object. */
function stateOf(object: AnyObject, others: AnyObject[]): string | undefined {
  const listed = relatedKindsOf(object).flatMap((kind) => others.filter((each) => isKind(each, kind)));
  return healthOf(object, among(...listed))?.state;
}

function applicationOf(...members: BuiltinNames[]): AnyObject {
  const objects = members.map((each) => ({ apiVersion: apiVersionOf(each), kind: each.kind, name: 'web' }));
  return linked(names.Application, { status: { objects } });
}

// The kinds are not selected by the `member` trait, so that a kind which lacks it fails.
describe.each(
  kinds.filter((kind) => kind.namespaced && kind.traits.holds !== 'run' && kind !== names.Application),
)('an application with a $kind of $group $version', (member) => {
  const application = applicationOf(member);

  test.each([
    ['removed', removed],
    ['broken', broken],
  ])('has a problem once that is %s', (_fact, change) => {
    expect(stateOf(application, cluster())).toBe('Healthy');
    expect(stateOf(application, cluster(member, change))).toMatch(/Degraded|Unavailable/);
  });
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

test.each([{}, { role: 'replica' }])(
  'a Service with the idle selector %j harms no application',
  (selector) => {
    const others = cluster(names.Service, (kind) => [linked(kind, { spec: { selector } })]);
    expect(stateOf(applicationOf(names.Job, names.Service), others)).toBe('Healthy');
  },
);

test('the health of an application needs no permission for kinds that it lacks', () => {
  expect(relatedKindsOf(applicationOf(names.Deployment)).map(({ kind }) => kind)).toEqual([
    'Job',
    'Deployment',
  ]);
});
