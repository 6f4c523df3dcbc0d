/** Tests which hop `gantry why` blames for the results of its probes. test/e2e/why/path.suite.ts sends real ones. */
import { beforeEach, describe, expect, test } from 'vitest';
import { Node, Service } from '../../../../api/kinds/resources.ts';
import type {
  NameLookup,
  NetworkProbe,
  ProbeAttempt,
  ProbeReport,
  ProbeResult,
} from '../../../../api/meta/streams/network-probes.ts';
import type { Interception } from '../../../../client/client-interceptor.ts';
import { job, ScriptedShop, secret, service } from '../scripted-shop.ts';

/** `from` is the job of the task that sends the probe. */
type Sent = NetworkProbe & { from: string; at: number };

interface Network {
  attempt?: (probe: Sent) => Partial<ProbeAttempt> | false;
  lookup?: (probe: Sent) => Partial<NameLookup> | false;
  report?: Partial<ProbeReport>;
  lostTask?: string;
}

let shop: ScriptedShop;
let sent: Sent[];
let addresses: Map<string, string | undefined>;

const timedOut = (step: 'Connect' | 'Request'): Partial<ProbeAttempt> => ({
  failure: { step, code: 'Timeout' },
});
const toDatabase = ({ port }: Sent): boolean => port === 5432;

function resultOf(probe: Sent, network: Network): ProbeResult {
  const { host, port, attempts = 1 } = probe;
  const known = addresses.get(host);
  const lookup = /^\d/.test(host)
    ? undefined
    : ({
        source: 'dns',
        nameservers: ['10.64.0.254'],
        silent: [],
        search: ['default.svc.cluster.local'],
        ms: 1,
        ...(known ? { addresses: [known] } : { addresses: [], failure: 'NotFound' }),
        ...network.lookup?.(probe),
      } satisfies NameLookup);
  const address = lookup ? lookup.addresses[0] : host;
  if (!address || !port) return { lookup, attempts: [] };
  return {
    lookup,
    attempts: Array.from({ length: attempts }, (_, at) => ({
      address,
      isPadded: at === 3,
      connectMs: 1,
      responseMs: 1,
      ...network.attempt?.({ ...probe, at }),
    })),
  };
}

async function why(network: Network = {}, name = 'web'): ReturnType<ScriptedShop['why']> {
  const services = JSON.parse(await shop.gantry(`get ${Service.plural} -o json`)).items as Service[];
  addresses = new Map(services.map(({ metadata, spec }) => [metadata.name, spec.clusterIP]));
  const call: Interception['call'] = async ({ path = '' }, proceed) => {
    const [, from, query] = /tasks\/(\w+)-[^/]*\/exec\?(.*)/.exec(path) ?? [];
    if (!from) return proceed();
    if (path.includes(`/${network.lostTask}/`)) throw new Error('the node cannot be reached');
    const words = new URLSearchParams(query).getAll('command').slice(1);
    const probes = words.map((word): Sent => ({ ...JSON.parse(word), from, at: 0 }));
    sent.push(...probes);
    const results = probes.map((probe) => resultOf(probe, network));
    return { results, stuck: [], nowMs: 2e12, lagMs: 0, timeoutMs: 2500, ...network.report } as never;
  };
  return shop.why(name, { interception: { call } });
}

beforeEach(async () => {
  shop = await ScriptedShop.open();
  sent = [];
  await shop.start('web', { connectedServices: [{ namespace: 'default', name: 'db', port: 5432 }] });
  await shop.pass(120);
});

describe('a healthy job', () => {
  test('gets no fault, although a setting names a host that does not exist', async () => {
    const { cause, suspects, evidence } = await why();
    expect([cause, suspects]).toEqual([undefined, []]);
    expect(evidence.find(({ type }) => type === 'Path')?.lines).toContainEqual(
      expect.stringMatching(/-> Service db responds to PostgreSQL in 2 ms/),
    );
    expect(sent).toContainEqual(expect.objectContaining({ host: 'db', user: 'app', database: 'shop' }));
    expect(JSON.stringify(sent)).not.toContain('first-secret');
  });

  test('is not blamed for timeouts while the prober itself had no CPU', async () => {
    expect(
      (await why({ attempt: () => timedOut('Request'), report: { lagMs: 2000 } })).cause,
    ).toBeUndefined();
  });

  test('does not wake a Service that is scaled to zero', async () => {
    await shop.gantry('annotate service/cache gantry.dev/wakes=cache');
    await why();
    expect(sent.filter(({ host }) => host === 'cache').map(({ port }) => port)).toEqual([undefined]);
  });

  test('has a suspect if another client of its server is cut off', async () => {
    await shop.start('worker', { connectedServices: [{ namespace: 'default', name: 'db', port: 5432 }] });
    expect(await why({ attempt: ({ from }) => from === 'worker' && timedOut('Connect') })).toMatchObject({
      health: { state: 'Healthy' },
      suspects: [
        { message: expect.stringMatching(/^task worker.*the fault is in the network of task worker/) },
      ],
    });
  });

  test('has a suspect if the node of one of its tasks has just been lost', async () => {
    await shop.apply('{apiVersion: v1, kind: Node, metadata: {name: n2}}');
    await shop.report(Node, 'n2', { allocatable: { cpu: '16', memory: '16Gi', pods: '20' } });
    await shop.addReplica('web', {}, undefined, 'n2');
    const { suspects } = await why({ lostTask: 'web-0-6' });
    expect(suspects[0]?.message).toContain('node n2, which runs task web-0-6, does not respond');
  });

  test('whose database is frozen has a cause', async () => {
    expect(await why({ attempt: (probe) => toDatabase(probe) && timedOut('Request') })).toMatchObject({
      causeReason: 'NotResponding',
      origin: { name: 'db' },
    });
  });
});

test("a server that misses the probe's timeout is only a suspect if its client fails with another error", async () => {
  await shop.failRequests('web', 'Error: OOM command not allowed');
  const { cause, suspects } = await why({ attempt: (probe) => toDatabase(probe) && timedOut('Request') });
  expect(cause).not.toContain('does not respond');
  expect(suspects).toContainEqual(
    expect.objectContaining({ message: expect.stringContaining('does not respond') }),
  );
});

describe('a job whose requests fail', () => {
  beforeEach(() => shop.failRequests('web', 'Error: query timed out'));

  const fromClient = (probe: Sent): boolean => toDatabase(probe) && probe.from === 'web';

  test.each<[string, Network, RegExp, string]>([
    [
      'DnsFailing',
      { lookup: () => ({ addresses: [], failure: 'NoResponse' }) },
      /10\.64\.0\.254 does not respond/,
      'n1',
    ],
    [
      'NameNotFound',
      { lookup: () => ({ addresses: [], failure: 'NotFound' }) },
      /search path .* service\/db exists/,
      'web',
    ],
    [
      'SlowDns',
      { lookup: ({ host }) => host === 'db' && { silent: ['10.64.0.9'] } },
      /10\.64\.0\.9 does not respond/,
      'n1',
    ],
    [
      'WrongAddress',
      {
        lookup: ({ host }) => host === 'db' && { source: 'hosts', addresses: ['10.64.0.99'] },
        attempt: ({ host }) => host === 'db' && timedOut('Connect'),
      },
      /through its \/etc\/hosts to 10\.64\.0\.99, which does not respond/,
      'web',
    ],
    [
      'ConnectionTimedOut',
      { attempt: (probe) => fromClient(probe) && timedOut('Connect') },
      /responds to itself.*firewall/,
      'n1',
    ],
    [
      'ConnectionTimedOut',
      { attempt: (probe) => toDatabase(probe) && timedOut('Connect') },
      /not even from itself/,
      'db',
    ],
    [
      'ServiceNotForwarded',
      { attempt: ({ host }) => host === 'db' && timedOut('Connect') },
      /endpoints respond directly/,
      'n1',
    ],
    ['LargePacketsDropped', { attempt: (probe) => probe.at === 3 && timedOut('Request') }, /MTU/, 'n1'],
    [
      'PacketLoss',
      { attempt: (probe) => fromClient(probe) && probe.at === 1 && { connectMs: 1020 } },
      /1 of 4/,
      'n1',
    ],
    ['SlowNetwork', { attempt: (probe) => fromClient(probe) && { connectMs: 400 } }, /400 ms/, 'n1'],
    [
      'TooManyConnections',
      { attempt: (probe) => toDatabase(probe) && { refusal: 'TooManyConnections' } },
      /connection limit/,
      'db',
    ],
    [
      'ClientNotAllowed',
      { attempt: (probe) => fromClient(probe) && { refusal: 'ClientNotAllowed' } },
      /pg_hba\.conf/,
      'db',
    ],
  ])('has the cause %s (%#)', async (causeReason, network, cause, name) => {
    expect(await why(network)).toMatchObject({
      causeReason,
      cause: expect.stringMatching(cause),
      origin: { name },
      fix: undefined,
    });
  });

  test('leads to a second server that shares the Service', async () => {
    await shop.apply(
      service('cache', 6379).replace('gantry.dev/job: cache', 'tier: cache'),
      ...['cache', 'spare'].map((name) =>
        job(name).replace('template: {', 'template: {metadata: {labels: {tier: cache}}, '),
      ),
    );
    await shop.start('spare');
    await shop.gantry('label tasks -l gantry.dev/job=cache tier=cache');
    await shop.gantry('label tasks -l gantry.dev/job=spare tier=cache');
    await shop.start('web', { connectedServices: [{ namespace: 'default', name: 'cache', port: 6379 }] });
    expect(await why({ attempt: ({ port }) => port === 6379 && { role: 'primary' } })).toMatchObject({
      cause: expect.stringMatching(/independent primary.*matches both job\/cache and job\/spare/),
      origin: { name: 'spare' },
    });
  });

  test('names the expired certificate of an outside server, but not a host that only a Secret holds', async () => {
    await shop.apply(secret('https://app:first-secret@pay.hidden.test/hook'));
    await shop.start('worker');
    await shop.failRequests('worker', 'Error: certificate has expired at 192.0.2.7');
    const certificate = { names: ['pay.hidden.test'], isForName: true, notBeforeMs: 0, notAfterMs: 1e12 };
    const { cause, evidence } = await why(
      { lookup: () => ({ addresses: ['192.0.2.7'], failure: undefined }), attempt: () => ({ certificate }) },
      'worker',
    );
    expect(cause).toMatch(
      /a host \(DATABASE_URL in Secret login\), which presents a TLS certificate that expired at 2001/,
    );
    expect(JSON.stringify([cause, evidence])).not.toContain('hidden');
    expect(sent.map(({ path }) => path)).not.toContain('/hook');
  });

  test('gets a warning, and the answer of the objects, if the user may not probe', async () => {
    await shop.apply(`{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: ann},
      subjects: [{kind: User, name: ann}], roleRef: {kind: ClusterRole, name: view}}`);
    const { causeReason, warnings } = await shop.why('web', {
      user: { name: 'ann', groups: ['system:authenticated'] },
    });
    expect(causeReason).toBe('RequestsFailing');
    expect(warnings).toContainEqual(
      expect.stringMatching(/cannot test the connections .*create tasks\/exec/),
    );
  });
});

test('a job does not depend on its own Service, whose label its program adds only while it works', async () => {
  await shop.apply(
    job('db', 'env: [{name: PRIMARY_HOST, value: db}]'),
    service('db', 5432).replace('gantry.dev/job: db', 'gantry.dev/job: db, role: master'),
  );
  await shop.start('db');
  await shop.crash('db', 'PANIC: db could not write to file: No space left on device');
  expect((await shop.why('db')).cause).not.toContain('depends on');
});
