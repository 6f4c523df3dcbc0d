import { describe, expect, test } from 'vitest';
import type { EndpointSlice } from '../../../api/kinds/resources.ts';
import { seededRandom } from '../../../lib/random.ts';
import { answerFromZone, type ZoneAnswer } from '../../../nodeagent/dns/zone.ts';
import { namesOf, service, slice } from './names.ts';

const endpoints = [
  { addresses: ['10.0.0.1'], hostname: 'web-0' },
  { addresses: ['10.0.0.2'], hostname: 'web-1' },
  { addresses: ['10.0.0.3'], conditions: { ready: false } },
];
const names = namesOf(
  [
    service('web', { clusterIP: '10.96.0.7' }),
    service('headless', { clusterIP: 'None' }),
    service('far', { type: 'ExternalName', externalName: 'db.example.org' }),
  ],
  { web: [slice(endpoints)], headless: [slice(endpoints)] },
  { job: [slice([{ addresses: ['10.0.0.9'], hostname: '0' }], 20001)] },
);

function ask(type: string, name: string, hasVirtualIps = true, known = names): ZoneAnswer | undefined {
  const options = { names: known, zones: ['dev', 'cluster.local'], hasVirtualIps: () => hasVirtualIps };
  return answerFromZone({ ...options, random: seededRandom(1) }, { type, name });
}

function data(answer: ZoneAnswer | undefined): unknown[] {
  return (answer?.answers ?? []).map((record) => ('data' in record ? record.data : undefined)).sort();
}

describe('the name of a service', () => {
  test.each(['web.default.svc.dev', 'WEB.Default.svc.DEV.', 'web.default.svc.cluster.local'])(
    'resolves to its cluster IP: %s',
    (name) => {
      const answer = ask('A', name);
      expect(data(answer)).toEqual(['10.96.0.7']);
      // The response repeats the name exactly as queried, because resolvers compare the two.
      expect(answer?.answers[0]?.name).toBe(name);
    },
  );

  test('resolves to the ready endpoints if the service is headless or the node has no virtual IPs', () => {
    expect(data(ask('A', 'headless.default.svc.dev'))).toEqual(['10.0.0.1', '10.0.0.2']);
    expect(data(ask('A', 'web.default.svc.dev', false))).toEqual(['10.0.0.1', '10.0.0.2']);
  });

  test('has the host aliases of its endpoints below it, which appear in no other record', () => {
    const plain = slice([{ addresses: ['10.0.0.1'], targetRef: { name: 'db-0-7' } }]);
    plain.metadata.annotations = { 'gantry.dev/host-aliases': 'db-0-7=db-0,gone=db-1' };
    const known = namesOf([service('db', { clusterIP: 'None' })], { db: [plain] });
    expect(data(ask('A', 'db-0.db.default.svc.dev', true, known))).toEqual(['10.0.0.1']);
    expect(ask('A', 'db-1.db.default.svc.dev', true, known)?.code).toBe('NXDOMAIN');
    expect(data(ask('PTR', '1.0.0.10.in-addr.arpa', true, known))).toEqual([
      '10-0-0-1.db.default.svc.cluster.local',
    ]);
  });

  test('has AAAA records for IPv6 endpoints, and ignores endpoints that are host names', () => {
    const written = ['fd00::7', 'db.example'].map((each) => slice([{ addresses: [each] }]));
    const known = namesOf([service('db', { clusterIP: 'None' })], { db: [slice(endpoints), ...written] });
    const asked = (type: string, name = 'db.default.svc.dev') => data(ask(type, name, true, known));
    expect(asked('AAAA')).toEqual(['fd00::7']);
    expect(asked('A')).toEqual(['10.0.0.1', '10.0.0.2']);
    expect(asked('AAAA', 'fd00--7.db.default.svc.dev')).toEqual(['fd00::7']);
  });

  test('resolves to both addresses of a dual-stack service, with one SRV record', () => {
    const dual = service('dual', { clusterIP: '10.96.0.8', clusterIPs: ['10.96.0.8', 'fd96::8'] });
    const known = namesOf([dual], {});
    const asked = (type: string, name = 'dual.default.svc.dev') => ask(type, name, true, known);
    expect(data(asked('A'))).toEqual(['10.96.0.8']);
    expect(data(asked('AAAA'))).toEqual(['fd96::8']);
    const ports = asked('SRV', '_http._tcp.dual.default.svc.dev');
    expect(ports?.answers).toHaveLength(1);
    expect(ports?.additionals.map(({ type }) => type)).toEqual(['A', 'AAAA']);
    const reversed = `8.${'0.'.repeat(27)}6.9.d.f.ip6.arpa`;
    expect(data(asked('PTR', reversed))).toEqual(['dual.default.svc.cluster.local']);
    expect(asked('PTR', reversed.replace('8', '9'))).toBeUndefined();
    expect(asked('PTR', 'x.ip6.arpa')).toBeUndefined();
  });

  test('has SRV records for the service, or for each endpoint if the service is headless', () => {
    expect(ask('SRV', '_http._tcp.web.default.svc.dev')?.answers).toMatchObject([
      { type: 'SRV', data: { port: 80, target: 'web.default.svc.dev' } },
    ]);
    const headless = ask('SRV', '_http._tcp.headless.default.svc.dev');
    const targets = headless?.answers.map((record) => (record.type === 'SRV' ? record.data : undefined));
    expect(new Set(targets)).toEqual(
      new Set(
        [0, 1].map((index) => ({
          priority: 0,
          weight: 100,
          port: 8080,
          target: `web-${index}.headless.default.svc.dev`,
        })),
      ),
    );
    expect(headless?.additionals.map(({ type }) => type)).toEqual(['A', 'A']);
  });

  test('has SRV records for all of its ports, named or not, if the query names no port', () => {
    const records = (name: string, known = names): string[] | undefined =>
      ask('SRV', `${name}.default.svc.cluster.local`, true, known)
        ?.answers.flatMap((each) => (each.type === 'SRV' ? `${each.data.target}:${each.data.port}` : []))
        .sort();
    const members = [0, 1].map((index) => `web-${index}.headless.default.svc.cluster.local:8080`);
    expect(records('headless')).toEqual(members);
    expect(records('web-1.headless')).toEqual([members[1]]);
    expect(records('web')).toEqual(['web.default.svc.cluster.local:80']);
    const ports = [{ port: 81, protocol: 'TCP' }];
    const unnamed = namesOf([service('db', { clusterIP: '10.96.0.8', ports })], {});
    expect(records('db', unnamed)).toEqual(['db.default.svc.cluster.local:81']);
    expect(records('_._tcp.db', unnamed)).toEqual([]);
  });

  test('does not exist while a headless service has no ready endpoint', () => {
    const known = namesOf([service('db', { clusterIP: 'None' })], { db: [slice(endpoints.slice(2))] });
    expect(ask('A', 'db.default.svc.cluster.local', true, known)?.code).toBe('NXDOMAIN');
  });

  test('has a subdomain for each endpoint, by host name and by address', () => {
    expect(data(ask('A', 'web-1.web.default.svc.dev'))).toEqual(['10.0.0.2']);
    expect(data(ask('A', '10-0-0-1.web.default.svc.dev'))).toEqual(['10.0.0.1']);
    expect(ask('A', 'web-7.web.default.svc.dev')?.code).toBe('NXDOMAIN');
  });

  test('is a CNAME for an ExternalName service', () => {
    expect(ask('A', 'far.default.svc.dev')).toMatchObject({
      answers: [{ type: 'CNAME', data: 'db.example.org' }],
      alias: 'db.example.org',
    });
  });

  test('is returned by a reverse lookup of its cluster IP', () => {
    expect(data(ask('PTR', '7.0.96.10.in-addr.arpa'))).toEqual(['web.default.svc.cluster.local']);
    expect(ask('PTR', '8.0.96.10.in-addr.arpa')).toBeUndefined();
  });
});

describe('the name of a task', () => {
  test("is its index under its job's name, and has SRV records for its ports", () => {
    expect(data(ask('A', '0.job.default.task.dev'))).toEqual(['10.0.0.9']);
    expect(data(ask('A', 'job.default.task.dev'))).toEqual(['10.0.0.9']);
    expect(ask('SRV', '_http._tcp.0.job.default.task.dev')?.answers).toMatchObject([
      { data: { port: 20001, target: '0.job.default.task.dev' } },
    ]);
    const second = { ...slice([{ addresses: ['fd88::9'], hostname: '0' }]), addressType: 'IPv6' as const };
    const asked = (type: string, slices: EndpointSlice[]) =>
      data(ask(type, '0.job.default.task.dev', true, namesOf([], {}, { job: slices })));
    // A dual-stack task gets no AAAA record, because its programs may listen on IPv4 only.
    expect(asked('AAAA', [slice([{ addresses: ['10.0.0.9'], hostname: '0' }]), second])).toEqual([]);
    expect(asked('AAAA', [second])).toEqual(['fd88::9']);
    for (const name of ['1.job.default.task.dev', '0.other.default.task.dev', '0.job.elsewhere.task.dev'])
      expect(ask('A', name)?.code).toBe('NXDOMAIN');
  });
});

describe('an address', () => {
  test('reverse-resolves to its service names, or else its job name, and only if it is ready', () => {
    expect(data(ask('PTR', '1.0.0.10.in-addr.arpa'))).toEqual([
      'web-0.headless.default.svc.cluster.local',
      'web-0.web.default.svc.cluster.local',
    ]);
    expect(ask('PTR', '1.0.0.10.in-addr.arpa')?.answers[0]).toMatchObject({
      data: 'web-0.headless.default.svc.cluster.local',
    });
    expect(data(ask('PTR', '9.0.0.10.in-addr.arpa'))).toEqual(['0.job.default.task.cluster.local']);
    expect(ask('PTR', '3.0.0.10.in-addr.arpa')).toBeUndefined();
  });

  test('has a pod name that encodes it', () => {
    expect(data(ask('A', '10-88-1-6.default.pod.dev'))).toEqual(['10.88.1.6']);
    expect(ask('A', '10-88-1-600.default.pod.dev')?.code).toBe('NXDOMAIN');
    expect(data(ask('AAAA', 'fd88-0-0-1--6.default.pod.dev'))).toEqual(['fd88:0:0:1::6']);
    expect(data(ask('A', 'fd88-0-0-1--6.default.pod.dev'))).toEqual([]);
  });
});

test('dns-version holds the version of the Kubernetes DNS specification', () => {
  expect(data(ask('TXT', 'dns-version.cluster.local'))).toEqual(['1.1.0']);
  expect(ask('A', 'dns-version.cluster.local')).toMatchObject({ code: 'NOERROR', answers: [] });
});

describe('a cluster that is named like a public domain', () => {
  test.each(['dev', 'go.dev', 'us-docker.pkg.dev', 'svc.dev', 'www.task.dev'])(
    'does not shadow the domain: %s is forwarded upstream',
    (name) => expect(ask('A', name)).toBeUndefined(),
  );

  test('does not leak the names of deleted services to upstream resolvers', () => {
    expect(ask('A', 'gone.default.svc.dev')?.code).toBe('NXDOMAIN');
  });
});

describe('a query without records', () => {
  test.each([
    // musl stops searching when a name exists but has no address, and it also looks up `nas` as
    // nas.svc.cluster.local.
    ['NXDOMAIN', 'A', 'nas.svc.cluster.local'],
    ['NXDOMAIN', 'A', 'nobody.default.svc.dev'],
    ['NXDOMAIN', 'A', 'web.elsewhere.svc.dev'],
    ['NXDOMAIN', 'A', 'nonsense.cluster.local'],
    ['NXDOMAIN', 'A', 'a.b.c.web.default.svc.dev'],
    ['NXDOMAIN', 'SRV', '_smtp._tcp.web.default.svc.dev'],
    ['NXDOMAIN', 'SRV', '_http._udp.web.default.svc.dev'],
    ['NOERROR', 'AAAA', 'web.default.svc.dev'],
    ['NOERROR', 'MX', 'web.default.svc.dev'],
    ['NOERROR', 'A', '_http._tcp.web.default.svc.dev'],
    ['NOERROR', 'A', 'default.svc.dev'],
    ['NOERROR', 'A', 'svc.cluster.local'],
    ['NOERROR', 'A', 'cluster.local'],
  ])('gets %s for %s %s, with a negative caching TTL', (code, type, name) => {
    const answer = ask(type, name);
    expect(answer).toMatchObject({ code, answers: [] });
    expect(answer?.authorities).toMatchObject([{ type: 'SOA', data: { minimum: 5 } }]);
  });

  test('is left to upstream resolvers if the name is outside the zone', () => {
    for (const name of ['example.org', 'notdev', 'web.default.svc.dev.org', ''])
      expect(ask('A', name)).toBeUndefined();
  });

  test('gets SERVFAIL rather than NXDOMAIN until services have been loaded', () => {
    expect(ask('A', 'web.default.svc.dev', true, { ...names, isKnown: false })?.code).toBe('SERVFAIL');
  });
});

describe('a host of a Compose file', () => {
  function addresses(host: string, asked: string, tasks: object[]): unknown[] {
    const db = service('my-db', { clusterIP: 'None' });
    db.metadata.annotations = { 'compose.gantry.dev/host': host };
    return data(ask('A', `${asked}.svc.cluster.local`, true, namesOf([db], { 'my-db': [slice(tasks)] })));
  }

  test.each(['my_db', 'my.db'])('resolves as it is written, in its own namespace: %s', (host) => {
    expect(addresses(host, `${host}.default`, endpoints)).toEqual(['10.0.0.1', '10.0.0.2']);
    expect(addresses(host, `${host}.other`, endpoints)).toEqual([]);
    expect(addresses('my-db', `${host}.default`, endpoints)).toEqual([]);
  });

  test.each([
    ['my-shop-my_db-2', ['10.0.0.2']],
    ['my_db.my-shop_default', ['10.0.0.1', '10.0.0.2']],
    ['other-my_db-1', []],
    ['my_db.other_default', []],
  ])("resolves under Docker's name %s to %j", (host, expected) => {
    const db = service('my-db', { clusterIP: 'None' });
    db.metadata.labels = { 'compose.gantry.dev/project': 'my-shop', 'compose.gantry.dev/service': 'my-db' };
    const tasks = [0, 1].map((index) => ({
      addresses: [`10.0.0.${index + 1}`],
      targetRef: { name: `my-db-${index}-4` },
    }));
    const names = namesOf([db], { 'my-db': [slice(tasks)] });
    expect(data(ask('A', `${host}.default.svc.cluster.local`, true, names))).toEqual(expected);
  });

  test('exists while it has no tasks', () => {
    const db = service('my-db', { clusterIP: 'None' });
    db.metadata.annotations = { 'compose.gantry.dev/host': 'my.db' };
    expect(ask('A', 'my.db.default.svc.cluster.local', true, namesOf([db], { 'my-db': [] }))).toMatchObject({
      code: 'NOERROR',
      answers: [],
    });
  });

  test('resolves to the starting tasks while none is ready', () => {
    const terminating = { addresses: ['10.0.0.4'], conditions: { ready: false, terminating: true } };
    expect(addresses('my-db', 'my-db.default', [...endpoints.slice(2), terminating])).toEqual(['10.0.0.3']);
  });
});
