import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { EndpointSlice, Service, Task } from '../../../../api/kinds/resources.ts';
import {
  managedByLabel,
  serviceNameLabel,
  sliceManagers,
} from '../../../../api/kinds/services/service-labels.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import {
  type Action,
  affectsTraffic,
  decideEndpoints,
  keepsReadyEndpoints,
  maxEndpointsPerSlice,
} from '../../../../controllers/networking/endpoints/decide.ts';
import {
  desiredEndpointGroups,
  desiredJobEndpointGroups,
  hostAliasesOf,
} from '../../../../controllers/networking/endpoints/desired-endpoints.ts';

interface TaskFacts {
  ready?: boolean;
  address?: string;
  deleted?: boolean;
  phase?: Task['status']['phase'];
  ports?: object[];
  labels?: Record<string, string>;
}

function task(name: string, facts: TaskFacts = {}): Task {
  const { ready = true, address = '10.0.0.1', deleted = false, phase = 'Running' } = facts;
  const { labels = { app: 'web' }, ports = [] } = facts;
  return {
    metadata: {
      name,
      namespace: 'default',
      uid: `uid-${name}`,
      labels,
      ...(deleted ? { deletionTimestamp: '2026-01-01T00:00:00Z' } : {}),
    },
    spec: { containers: [{ name: 'main', ports, resources: {} }], nodeName: 'n1', job: 'web', index: 0 },
    status: {
      phase,
      ...(address === '' ? {} : { addresses: [address] }),
      conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
    },
  } as unknown as Task;
}

function service(spec: object = {}): Service {
  const ports = [{ port: 80, targetPort: 8080, protocol: 'TCP' }];
  return {
    metadata: { name: 'web', namespace: 'default', uid: 'uid-web' },
    spec: { type: 'ClusterIP', selector: { app: 'web' }, ports, ...spec },
  } as unknown as Service;
}

const labels = { [serviceNameLabel]: 'web', [managedByLabel]: sliceManagers.selected };
const decide = (of: Service, tasks: Task[], slices: readonly EndpointSlice[]): Action[] =>
  decideEndpoints(
    { reference: ownerReference(service()), prefix: 'web', labels },
    desiredEndpointGroups(of, tasks),
    slices,
  );

/** Returns the slices that result from applying the actions. */
function applyActions(slices: readonly EndpointSlice[], actions: readonly Action[]): EndpointSlice[] {
  const next = new Map(slices.map((slice) => [slice.metadata.name, slice]));
  for (const action of actions) {
    if (action.do === 'delete') next.delete(action.slice.metadata.name);
    else {
      const name = action.do === 'create' ? action.name : action.slice.metadata.name;
      const metadata = { name, namespace: 'default', labels, ownerReferences: [ownerReference(service())] };
      const slice = { metadata, ports: action.ports, endpoints: action.endpoints };
      next.set(name, { ...slice, addressType: 'IPv4' } as unknown as EndpointSlice);
    }
  }
  return [...next.values()];
}

const settled = (tasks: Task[], slices: EndpointSlice[] = [], of = service()): EndpointSlice[] =>
  applyActions(slices, decide(of, tasks, slices));
const namesIn = (slices: readonly EndpointSlice[]): (string | undefined)[] =>
  slices.flatMap(({ endpoints }) => endpoints.map(({ targetRef }) => targetRef?.name));

describe('endpoints', () => {
  test("have one slice per IP family: the Service's families, or all families for a job", () => {
    const dual = { ...task('a'), status: { ...task('a').status, addresses: ['10.0.0.1', 'fd88::1'] } };
    const tasks = [dual, task('b')];
    const shown = (groups: ReturnType<typeof desiredEndpointGroups>): string[] =>
      groups.map(({ addressType, endpoints }) =>
        [addressType, ...endpoints.flatMap(({ addresses }) => addresses)].join(' '),
      );
    const [ipv4, ipv6] = ['IPv4 10.0.0.1 10.0.0.1', 'IPv6 fd88::1'];
    expect(shown(desiredEndpointGroups(service(), tasks))).toEqual([ipv4]);
    expect(shown(desiredEndpointGroups(service({ ipFamilies: ['IPv6'] }), tasks))).toEqual([ipv6]);
    const both = service({ ipFamilies: ['IPv4', 'IPv6'] });
    expect(shown(desiredEndpointGroups(both, tasks))).toEqual([ipv4, ipv6]);
    expect(shown(desiredJobEndpointGroups(tasks))).toEqual([ipv4, ipv6]);
    const names = decide(both, tasks, []).map((action) => (action.do === 'create' ? action.name : ''));
    expect(new Set(names).size).toBe(2);
  });

  test('are the selected tasks that have an address and have not finished', () => {
    const slices = settled([
      task('a'),
      task('unplaced', { address: '' }),
      task('over', { phase: 'Failed' }),
      task('other', { labels: { app: 'db' } }),
    ]);
    expect(slices).toMatchObject([
      {
        ports: [{ name: '', port: 8080, protocol: 'TCP' }],
        endpoints: [
          {
            addresses: ['10.0.0.1'],
            conditions: { ready: true, serving: true, terminating: false },
            nodeName: 'n1',
            hostname: 'web-0',
            targetRef: { kind: 'Pod', name: 'a', uid: 'uid-a' },
          },
        ],
      },
    ]);
  });

  test.each<[string, TaskFacts, object, object]>([
    ['not ready', { ready: false }, {}, { ready: false, serving: false, terminating: false }],
    ['being deleted', { deleted: true }, {}, { ready: false, serving: true, terminating: true }],
    ['on a lost node', { phase: 'Unknown' }, {}, { ready: false, serving: false, terminating: false }],
    [
      'not ready, published',
      { ready: false },
      { publishNotReadyAddresses: true },
      { ready: true, serving: false, terminating: false },
    ],
  ])('have the right conditions for a task that is %s', (_name, facts, spec, conditions) => {
    expect(settled([task('a', facts)], [], service(spec))[0]?.endpoints[0]?.conditions).toEqual(conditions);
  });

  test("resolve a target port, by number or name, to the task's host port", () => {
    const ports = [{ name: 'http', containerPort: 8080, hostPort: 23456, protocol: 'TCP' }];
    for (const targetPort of [8080, 'http'])
      expect(
        settled(
          [task('a', { ports })],
          [],
          service({ ports: [{ port: 80, targetPort, protocol: 'TCP' }] }),
        )[0]?.ports,
      ).toEqual([{ name: '', port: 23456, protocol: 'TCP' }]);
    expect(
      settled([task('a')], [], service({ ports: [{ port: 80, targetPort: 'http', protocol: 'TCP' }] }))[0]
        ?.ports,
    ).toEqual([]);
  });

  test('are in separate slices for tasks with different port numbers', () => {
    const at = (hostPort: number) => ({ ports: [{ containerPort: 8080, hostPort, protocol: 'TCP' }] });
    const slices = settled([task('a', at(20001)), task('b', at(20002)), task('c', at(20001))]);
    expect(slices.map((slice) => [slice.ports[0]?.port, namesIn([slice])])).toEqual([
      [20001, ['a', 'c']],
      [20002, ['b']],
    ]);
  });

  test('show the host name of a pod only if its subdomain is the Service, and keep the others as aliases', () => {
    const pod = (name: string, spec: object): Task => {
      const { metadata, ...rest } = task(name);
      const annotations = { 'gantry.dev/workload': 'apps/v1 ReplicaSet web uid' };
      return { ...rest, metadata: { ...metadata, annotations }, spec: { ...rest.spec, ...spec } };
    };
    const pods = [
      pod('a', {}),
      pod('b', { hostname: 'db-0', subdomain: 'other' }),
      pod('c', { hostname: 'db-1', subdomain: 'web' }),
    ];
    const owner = { prefix: 'web', labels, hostAliases: hostAliasesOf(service(), pods) };
    const [action] = decideEndpoints(owner, desiredEndpointGroups(service(), pods), []);
    if (action?.do !== 'create') throw new Error('no slice');
    expect(action.endpoints.map(({ hostname }) => hostname)).toEqual([undefined, undefined, 'db-1']);
    expect(action.metadata.annotations).toEqual({ 'gantry.dev/host-aliases': 'a=web-0,b=db-0' });
  });

  test('are not managed for an ExternalName Service or a Service without a selector', () => {
    expect(decide(service({ selector: {} }), [task('a')], [])).toEqual([]);
    expect(decide(service({ type: 'ExternalName' }), [task('a')], [])).toEqual([]);
    const [foreign] = settled([task('a')]);
    if (foreign) foreign.metadata.labels = { [serviceNameLabel]: 'web' };
    expect(decide(service({ selector: {} }), [], foreign ? [foreign] : [])).toEqual([]);
  });
});

test('a task that is being moved gets no new connections once its replacement is ready', () => {
  const leaving = task('a');
  leaving.status.conditions?.push({ type: 'Leaving', status: 'True' });
  const readyOnes = (tasks: Task[]): unknown[] =>
    desiredEndpointGroups(service(), tasks).flatMap(({ endpoints }) =>
      endpoints.flatMap(({ conditions, targetRef }) => (conditions.ready ? targetRef?.name : [])),
    );
  expect(readyOnes([leaving, task('b', { ready: false })])).toEqual(['a']);
  expect(readyOnes([leaving, task('b')])).toEqual(['b']);
});

test("a job's endpoints use the task indexes as hostnames and the container ports", () => {
  const ports = [{ name: 'http', containerPort: 80, hostPort: 20001, protocol: 'TCP' }];
  expect(desiredJobEndpointGroups([task('a', { ports })])).toMatchObject([
    {
      ports: [{ name: 'http', port: 20001, protocol: 'TCP' }],
      endpoints: [{ hostname: '0', addresses: ['10.0.0.1'] }],
    },
  ]);
});

describe('slices', () => {
  const many = (count: number): Task[] => Array.from({ length: count }, (_, index) => task(`t${index}`));

  test('hold at most 100 endpoints, and change as little as possible', () => {
    const slices = settled(many(250));
    expect(slices.map(({ endpoints }) => endpoints.length)).toEqual([100, 100, 50]);
    const lost = many(250).slice(1);
    expect(decide(service(), lost, slices)).toHaveLength(1);
    // A new endpoint fills the gap of the removed one, so one write is enough.
    expect(decide(service(), [...lost, task('new')], slices)).toHaveLength(1);
    expect(decide(service(), many(250), slices)).toEqual([]);
  });

  test('of a Service without endpoints are one empty slice, which is filled and emptied in place', () => {
    const empty = settled([]);
    expect(empty).toMatchObject([{ ports: [], endpoints: [] }]);
    expect(decide(service(), [], empty)).toEqual([]);
    expect(decide(service(), [task('a')], empty)).toMatchObject([{ do: 'update', ports: [{ port: 8080 }] }]);
    expect(settled([], settled(many(150), empty))).toEqual(empty);
  });

  test('drop the duplicate of an endpoint that an interrupted write left in two slices', () => {
    const [slice] = settled([task('a')]);
    if (!slice) throw new Error('no slice');
    const twin = { ...slice, metadata: { ...slice.metadata, name: 'web-x-1' } };
    expect(namesIn(settled([task('a')], [slice, twin]))).toEqual(['a']);
  });

  test('converge on exactly the desired endpoints after any sequence of changes', async () => {
    const history = fc.array(fc.uniqueArray(fc.integer({ min: 0, max: 260 }), { maxLength: 260 }), {
      maxLength: 6,
    });
    await fc.assert(
      fc.property(history, (steps) => {
        let slices: EndpointSlice[] = [];
        for (const step of steps) {
          const tasks = step.map((index) => task(`t${index}`));
          slices = settled(tasks, slices);
          expect(namesIn(slices).sort()).toEqual(tasks.map(({ metadata }) => metadata.name).sort());
          for (const { endpoints } of slices)
            expect(endpoints.length).toBeLessThanOrEqual(maxEndpointsPerSlice);
          expect(decide(service(), tasks, slices)).toEqual([]);
        }
      }),
      { numRuns: 30, seed: 7 },
    );
  });
});

test.each([
  ['a starting endpoint appears', [], [{ ready: false }], 80, false],
  ['an endpoint becomes ready', [{ ready: false }], [{ ready: true }], 80, true],
  ['a serving endpoint leaves', [{ ready: false, serving: true }], [], 80, true],
  ['an endpoint begins to terminate', [{ ready: true }], [{ ready: false, serving: true }], 80, true],
  ['the port changes', [{ ready: true }], [{ ready: true }], 81, true],
])('whether traffic is affected if %s', (_what, before, after, port, isAffected) => {
  const listed = (all: object[]) => all.map((conditions) => ({ addresses: ['10.0.0.1'], conditions }));
  const slice = { endpoints: listed(before), ports: [{ port: 80 }] };
  expect(affectsTraffic({ do: 'update', slice, endpoints: listed(after), ports: [{ port }] } as never)).toBe(
    isAffected,
  );
});

test('the removal of a terminating endpoint can wait only while the same endpoints are ready', () => {
  const canWait = (before: Task[], after: Task[]): boolean[] =>
    decide(service(), after, applyActions([], decide(service(), before, []))).map(keepsReadyEndpoints);
  const [ready, ending] = [task('a'), task('b', { deleted: true })];
  expect(canWait([ready, ending], [ready])).toEqual([true]);
  expect(canWait([ready, task('b')], [ready, ending])).toEqual([false]);
  expect(canWait([ready, ending], [ready, task('c')])).toEqual([false]);
  expect(canWait([ending, task('c', { deleted: true })], [ending])).toEqual([false]);
});
