// @module-tag ci
/** Tests the endpoints controller against the real API server, including crashes between two writes. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { featureAnnotations } from '../../../../api/kinds/nodes/agent-features.ts';
import {
  Deployment,
  EndpointSlice,
  Endpoints,
  Event,
  Job,
  Namespace,
  Node,
  Service,
  Task,
} from '../../../../api/kinds/resources.ts';
import { managedByLabel, serviceNameLabel } from '../../../../api/kinds/services/service-labels.ts';
import { needsPublishedNames } from '../../../../api/kinds/services/task-names.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import { type Fault, FaultyClient } from '../../../../client/testing/index.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const web = { namespace: 'default', name: 'web' };
const ofService = { namespace: 'default', labelSelector: `${serviceNameLabel}=web` };
const containers = [{ name: 'main', command: ['sleep', '1d'], ports: [{ containerPort: 8080 }] }];

let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
});

afterEach(() => plane.stop());

async function createService(): Promise<void> {
  const spec = { selector: { app: 'web' }, ports: [{ port: 80, targetPort: 8080 }] };
  await plane.client.create(Service, { metadata: { ...web }, spec: spec as never });
}

async function createTask(name: string, address = '10.0.0.1'): Promise<void> {
  const metadata = { namespace: 'default', name, labels: { app: 'web' } };
  // Each task needs its own host port, because all tasks run on the same node.
  const [container] = containers;
  const hostPort = 9000 + Number(name.slice(1));
  const ports = [{ containerPort: 8080, hostPort, protocol: 'TCP' }];
  await plane.client.create(Task, { metadata, spec: { containers: [{ ...container, ports }] } as never });
  await plane.report([name], 'Running');
  const body = { status: { addresses: [address] } };
  await plane.client.patch(
    Task,
    { namespace: 'default', name },
    { type: 'merge', body },
    { subresource: 'status' },
  );
}

async function expectEndpoints(...names: string[]): Promise<void> {
  await vi.waitFor(async () => {
    const { items } = await plane.client.list(EndpointSlice, ofService);
    expect(
      items.flatMap(({ endpoints }) => endpoints.map(({ targetRef }) => targetRef?.name)).sort(),
    ).toEqual(names);
  }, patience);
}

describe('a Service', () => {
  test('does not publish a host port that belongs to a task of another namespace', async () => {
    const { client } = plane;
    await client.create(Namespace, { metadata: { name: 'other' } });
    const main = { name: 'main', command: ['sleep', '1d'] };
    const report = (key: { namespace: string; name: string }, phase: string) => {
      const body = { status: { phase, addresses: ['10.0.0.1'] } };
      return client.patch(Task, key, { type: 'merge', body }, { subresource: 'status' });
    };
    await client.create(Task, {
      metadata: { ...web, labels: { app: 'web' } },
      spec: { nodeName: 'n1', containers: [main] },
    });
    await report(web, 'Running');
    const owner = { namespace: 'other', name: 'db' };
    await client.create(Task, { metadata: owner, spec: { nodeName: 'n1', containers } as never });
    await createService();
    plane.startControllers();
    const expectPorts = (...numbers: number[]) =>
      vi.waitFor(async () => {
        const { items } = await client.list(EndpointSlice, ofService);
        expect(items.map(({ ports = [] }) => ports.map(({ port }) => port))).toEqual([numbers]);
      }, patience);
    await expectPorts(8080);
    await report(owner, 'Running');
    await expectPorts();
    await vi.waitFor(async () => {
      const { items } = await client.list(Event, { namespace: 'default' });
      expect(items.find(({ reason }) => reason === 'ForeignPort')?.message).toContain(
        'port 8080/TCP of task web',
      );
    }, patience);
    await report(owner, 'Succeeded');
    await expectPorts(8080);
  });

  test('without a selector mirrors a manually created Endpoints object', async () => {
    plane.startControllers();
    await plane.client.create(Service, { metadata: { ...web }, spec: { ports: [{ port: 80 }] } as never });
    const addresses = [{ ip: '192.0.2.7', hostname: 'db' }];
    const subsets = [{ addresses, ports: [{ port: 5432 }] }];
    await plane.client.create(Endpoints, { metadata: { ...web }, subsets });
    await vi.waitFor(async () => {
      const { items } = await plane.client.list(EndpointSlice, ofService);
      expect(items).toMatchObject([
        {
          metadata: {
            labels: { [managedByLabel]: 'endpointslicemirroring-controller.k8s.io' },
            ownerReferences: [{ kind: 'Endpoints' }],
          },
          ports: [{ name: '', port: 5432, protocol: 'TCP' }],
          endpoints: [{ addresses: ['192.0.2.7'], hostname: 'db', conditions: { ready: true } }],
        },
      ]);
    }, patience);
    await plane.client.delete(Endpoints, web);
    await vi.waitFor(
      async () => expect((await plane.client.list(EndpointSlice, ofService)).items).toEqual([]),
      patience,
    );
  });

  test('has its ready tasks as endpoints, and drops tasks that fail or are deleted', async () => {
    plane.startControllers();
    await createService();
    for (const name of ['t1', 't2', 't3']) await createTask(name);
    await expectEndpoints('t1', 't2', 't3');
    await plane.report(['t1'], 'Failed');
    await plane.end('t2');
    await expectEndpoints('t3');
  });

  test('takes over the slice of an earlier version in place, and gives it the labels of Kubernetes', async () => {
    const { client } = plane;
    const zone = { metadata: { labels: { 'topology.kubernetes.io/zone': 'a' } } };
    await client.patch(Node, { name: 'n1' }, { type: 'merge', body: zone });
    await createTask('t1');
    const service = await client.create(Service, {
      metadata: { ...web, labels: { team: 'x', 'gantry.dev/job': 'web' } },
      spec: { clusterIP: 'None', selector: { app: 'web' }, ports: [{ port: 80, targetPort: 8080 }] } as never,
    });
    const labels = { [serviceNameLabel]: 'web', [managedByLabel]: 'endpointslice-controller.gantry.dev' };
    const old = await client.create(EndpointSlice, {
      metadata: { ...web, name: 'web-0a0a0a0a-0', labels, ownerReferences: [ownerReference(service)] },
      addressType: 'IPv4',
      ports: [{ name: '', port: 9001, protocol: 'TCP' }],
      endpoints: [{ addresses: ['10.0.0.1'], conditions: {}, targetRef: { kind: 'Task', name: 't1' } }],
    });
    plane.startControllers();
    await vi.waitFor(async () => {
      const { items } = await client.list(EndpointSlice, ofService);
      expect(items).toMatchObject([
        { metadata: { uid: old.metadata.uid }, endpoints: [{ zone: 'a', targetRef: { kind: 'Pod' } }] },
      ]);
      expect(items[0]?.metadata.labels).toEqual({
        team: 'x',
        'service.kubernetes.io/headless': '',
        [serviceNameLabel]: 'web',
        [managedByLabel]: 'endpointslice-controller.k8s.io',
      });
    }, patience);
  });

  test('has its slices deleted when it is deleted', async () => {
    plane.startControllers();
    await createService();
    await createTask('t1');
    await expectEndpoints('t1');
    await plane.client.delete(Service, web);
    await expectEndpoints();
  });

  test('gets new slices when it is recreated after an orphaning delete', async () => {
    plane.startControllers();
    await createService();
    await createTask('t1');
    await expectEndpoints('t1');
    await plane.client.delete(Service, web, { propagationPolicy: 'Orphan' });
    await vi.waitFor(async () => expect((await plane.client.list(Service)).items).toEqual([]), patience);
    await plane.end('t1');
    await createTask('t2');
    await createService();
    await expectEndpoints('t2');
  });

  test('finds tasks that existed before it, and follows a changed selector', async () => {
    plane.startControllers();
    await createTask('t1');
    await createService();
    await expectEndpoints('t1');
    await plane.client.patch(Service, web, { type: 'merge', body: { spec: { selector: { app: 'db' } } } });
    await expectEndpoints();
  });

  test("selects the tasks of a job by the labels of the job's template", async () => {
    plane.startControllers();
    await createService();
    const template = { metadata: { labels: { app: 'web' } }, spec: { containers } };
    await plane.client.create(Job, {
      metadata: { ...web },
      spec: { type: 'Service', replicas: 1, template } as never,
    });
    await vi.waitFor(async () => expect(await plane.taskNames()).toHaveLength(1), patience);
    const body = { status: { addresses: ['10.0.0.9'] } };
    await plane.report(['web-0-0'], 'Running');
    await plane.client.patch(
      Task,
      { namespace: 'default', name: 'web-0-0' },
      { type: 'merge', body },
      { subresource: 'status' },
    );
    await expectEndpoints('web-0-0');
    // The job also has its own slice, in which the task's index is the hostname.
    await vi.waitFor(async () => {
      const { items } = await plane.client.list(EndpointSlice, { labelSelector: 'gantry.dev/job=web' });
      expect(items).toMatchObject([{ endpoints: [{ hostname: '0', addresses: ['10.0.0.9'] }] }]);
    }, patience);
  });
});

test('tasks without ports have DNS names, except those of a batch job that is no gang', async () => {
  const template = { spec: { containers: [{ name: 'main', command: ['sleep', '1d'] }] } };
  const jobs = {
    alone: { type: 'Batch' },
    ring: { type: 'Batch', gang: { minMember: 1 } },
    worker: { type: 'Service' },
  };
  plane.startControllers();
  for (const [name, spec] of Object.entries(jobs))
    await plane.client.create(Job, {
      metadata: { namespace: 'default', name },
      spec: { ...spec, template } as never,
    });
  await vi.waitFor(async () => expect(await plane.taskNames()).toHaveLength(3), patience);
  for (const job of Object.keys(jobs)) {
    const [name, body] = [`${job}-0-0`, { status: { addresses: ['10.0.0.9'] } }];
    await plane.report([name], 'Running');
    await plane.client.patch(
      Task,
      { namespace: 'default', name },
      { type: 'merge', body },
      { subresource: 'status' },
    );
  }
  await vi.waitFor(async () => {
    const { items } = await plane.client.list(EndpointSlice, { namespace: 'default' });
    const named = items.flatMap(({ endpoints }) => endpoints.map(({ targetRef }) => targetRef?.name));
    expect(named.sort()).toEqual(['ring-0-0', 'worker-0-0']);
  }, patience);
});

test('a Deployment has slices of task names only while a node runs an agent of an earlier release', async () => {
  const { client } = plane;
  const n1 = { name: 'n1' };
  const report = (kubeletVersion: string): Promise<Node> =>
    client.patch(
      Node,
      n1,
      { type: 'merge', body: { status: { nodeInfo: { kubeletVersion } } } },
      { subresource: 'status' },
    );
  const annotate = async (version: string): Promise<Node> => {
    const annotations = featureAnnotations(version, await client.get(Node, n1));
    return plane.clientOfNode('n1').patch(Node, n1, { type: 'merge', body: { metadata: { annotations } } });
  };
  const expectSlices = (count: number): Promise<void> =>
    vi.waitFor(async () => {
      expect((await client.list(EndpointSlice, { labelSelector: 'gantry.dev/job' })).items).toHaveLength(
        count,
      );
    }, patience);
  await report('gantry.1');
  plane.startControllers();
  const labels = { app: 'web' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'web' }] } };
  await client.create(Deployment, {
    metadata: { ...web },
    spec: { selector: { matchLabels: labels }, template } as never,
  });
  await vi.waitFor(async () => expect(await plane.taskNames()).toHaveLength(1), patience);
  const [name = ''] = await plane.taskNames();
  await plane.report([name], 'Running');
  const body = { status: { addresses: ['10.0.0.9'] } };
  await client.patch(Task, { ...web, name }, { type: 'merge', body }, { subresource: 'status' });
  await expectSlices(1);
  expect(needsPublishedNames(await annotate('gantry.2'))).toBe(true);
  await report('gantry.2');
  await expectSlices(0);
  // A later upgrade needs no slices at any point, but a rollback does.
  expect(needsPublishedNames(await annotate('gantry.3'))).toBe(false);
  await report('gantry.1');
  await expectSlices(1);
  await plane.stopControllers();
  await report('gantry.3');
  plane.startControllers();
  await expectSlices(0);
});

const faults: Fault[] = ['crashBefore', 'crashAfter', 'lostAnswer', 'conflict', 'unavailable'];
const writes = ['create', 'update', 'delete'] as const;

test.each(writes.flatMap((verb) => faults.map((fault) => [verb, fault] as const)))(
  'converges to the same endpoints when %s fails with %s',
  async (verb, fault) => {
    let faulty: FaultyClient | undefined;
    const start = (): void =>
      plane.startControllers((client) => {
        faulty = new FaultyClient(client);
        faulty.inject({ verb, kind: 'EndpointSlice', fault });
        return faulty.client;
      });
    await createService();
    start();
    const restartAfterCrash = async (): Promise<void> => {
      if (!faulty?.crashed) return;
      faulty = undefined;
      await plane.stopControllers();
      plane.startControllers();
    };
    await createTask('t1');
    await createTask('t2');
    await vi.waitFor(async () => {
      await restartAfterCrash();
      await expectEndpointsNow('t1', 't2');
    }, patience);
    await plane.report(['t1'], 'Failed');
    await vi.waitFor(async () => {
      await restartAfterCrash();
      await expectEndpointsNow('t2');
    }, patience);
  },
);

async function expectEndpointsNow(...names: string[]): Promise<void> {
  const { items } = await plane.client.list(EndpointSlice, ofService);
  expect(items.flatMap(({ endpoints }) => endpoints.map(({ targetRef }) => targetRef?.name)).sort()).toEqual(
    names,
  );
}
