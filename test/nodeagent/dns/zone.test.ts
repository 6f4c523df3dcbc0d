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
    'leads to its address: %s',
    (name) => {
      const answer = ask('A', name);
      expect(data(answer)).toEqual(['10.96.0.7']);
      // As it was asked: resolvers compare.
      expect(answer?.answers[0]?.name).toBe(name);
    },
  );

  test('leads to the ready endpoints of a headless one, and where addresses of services lead nowhere', () => {
    expect(data(ask('A', 'headless.default.svc.dev'))).toEqual(['10.0.0.1', '10.0.0.2']);
    expect(data(ask('A', 'web.default.svc.dev', false))).toEqual(['10.0.0.1', '10.0.0.2']);
  });

  test('has IPv6 addresses where somebody has written such endpoints, and none for names among them', () => {
    const written = ['fd00::7', 'db.example'].map((each) => slice([{ addresses: [each] }]));
    const known = namesOf([service('db', { clusterIP: 'None' })], { db: [slice(endpoints), ...written] });
    const asked = (type: string, name = 'db.default.svc.dev') => data(ask(type, name, true, known));
    expect(asked('AAAA')).toEqual(['fd00::7']);
    expect(asked('A')).toEqual(['10.0.0.1', '10.0.0.2']);
    expect(asked('AAAA', 'fd00--7.db.default.svc.dev')).toEqual(['fd00::7']);
  });

  test('leads to both addresses of one that has two, and to the same port at each', () => {
    const dual = service('dual', { clusterIP: '10.96.0.8', clusterIPs: ['10.96.0.8', 'fd96::8'] });
    const known = namesOf([dual], {});
    const asked = (type: string, name = 'dual.default.svc.dev') => ask(type, name, true, known);
    expect(data(asked('A'))).toEqual(['10.96.0.8']);
    expect(data(asked('AAAA'))).toEqual(['fd96::8']);
    const ports = asked('SRV', '_http._tcp.dual.default.svc.dev');
    expect(ports?.answers).toHaveLength(1);
    expect(ports?.additionals.map(({ type }) => type)).toEqual(['A', 'AAAA']);
    const reversed = `8.${'0.'.repeat(27)}6.9.d.f.ip6.arpa`;
    expect(data(asked('PTR', reversed))).toEqual(['dual.default.svc.dev']);
    expect(asked('PTR', reversed.replace('8', '9'))).toBeUndefined();
    expect(asked('PTR', 'x.ip6.arpa')).toBeUndefined();
  });

  test('has a record for every port: of the service, or of each endpoint with its host name', () => {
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

  test('has its endpoints below it, by host name and by address', () => {
    expect(data(ask('A', 'web-1.web.default.svc.dev'))).toEqual(['10.0.0.2']);
    expect(data(ask('A', '10-0-0-1.web.default.svc.dev'))).toEqual(['10.0.0.1']);
    expect(ask('A', 'web-7.web.default.svc.dev')?.code).toBe('NXDOMAIN');
  });

  test('of an alias is that of another', () => {
    expect(ask('A', 'far.default.svc.dev')).toMatchObject({
      answers: [{ type: 'CNAME', data: 'db.example.org' }],
      alias: 'db.example.org',
    });
  });

  test('is found from its address', () => {
    expect(data(ask('PTR', '7.0.96.10.in-addr.arpa'))).toEqual(['web.default.svc.dev']);
    expect(ask('PTR', '8.0.96.10.in-addr.arpa')).toBeUndefined();
  });
});

describe('the name of a task', () => {
  test('is its index in its job; its ports are there too', () => {
    expect(data(ask('A', '0.job.default.task.dev'))).toEqual(['10.0.0.9']);
    expect(data(ask('A', 'job.default.task.dev'))).toEqual(['10.0.0.9']);
    expect(ask('SRV', '_http._tcp.0.job.default.task.dev')?.answers).toMatchObject([
      { data: { port: 20001, target: '0.job.default.task.dev' } },
    ]);
    const second = { ...slice([{ addresses: ['fd88::9'], hostname: '0' }]), addressType: 'IPv6' as const };
    const asked = (type: string, slices: EndpointSlice[]) =>
      data(ask(type, '0.job.default.task.dev', true, namesOf([], {}, { job: slices })));
    // Its programs may listen on IPv4 alone.
    expect(asked('AAAA', [slice([{ addresses: ['10.0.0.9'], hostname: '0' }]), second])).toEqual([]);
    expect(asked('AAAA', [second])).toEqual(['fd88::9']);
    for (const name of ['1.job.default.task.dev', '0.other.default.task.dev', '0.job.elsewhere.task.dev'])
      expect(ask('A', name)?.code).toBe('NXDOMAIN');
  });
});

describe('an address', () => {
  test('is called as its services call it, or else its job; one that is not ready by nobody', () => {
    expect(data(ask('PTR', '1.0.0.10.in-addr.arpa'))).toEqual([
      'web-0.headless.default.svc.dev',
      'web-0.web.default.svc.dev',
    ]);
    expect(data(ask('PTR', '9.0.0.10.in-addr.arpa'))).toEqual(['0.job.default.task.dev']);
    expect(ask('PTR', '3.0.0.10.in-addr.arpa')).toBeUndefined();
  });

  test('has a name that says it', () => {
    expect(data(ask('A', '10-88-1-6.default.pod.dev'))).toEqual(['10.88.1.6']);
    expect(ask('A', '10-88-1-600.default.pod.dev')?.code).toBe('NXDOMAIN');
    expect(data(ask('AAAA', 'fd88-0-0-1--6.default.pod.dev'))).toEqual(['fd88:0:0:1::6']);
    expect(data(ask('A', 'fd88-0-0-1--6.default.pod.dev'))).toEqual([]);
  });
});

describe('a cell that is called like a domain of the internet', () => {
  test.each(['dev', 'go.dev', 'us-docker.pkg.dev', 'svc.dev', 'www.task.dev'])(
    'takes no name from it: %s is for other resolvers',
    (name) => expect(ask('A', name)).toBeUndefined(),
  );

  test('gives nobody outside the names of what was here', () => {
    expect(ask('A', 'gone.default.svc.dev')?.code).toBe('NXDOMAIN');
  });
});

describe('no answer', () => {
  test.each([
    // musl looks no further when a name exists without an address: `nas` is also asked for as nas.svc.cluster.local.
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
  ])('is %s to %s %s, and says how long that is so', (code, type, name) => {
    const answer = ask(type, name);
    expect(answer).toMatchObject({ code, answers: [] });
    expect(answer?.authorities).toMatchObject([{ type: 'SOA', data: { minimum: 5 } }]);
  });

  test('is given about names of others', () => {
    for (const name of ['example.org', 'notdev', 'web.default.svc.dev.org', ''])
      expect(ask('A', name)).toBeUndefined();
  });

  test('is a failure, not a denial, while nothing is known', () => {
    expect(ask('A', 'web.default.svc.dev', true, { ...names, isKnown: false })?.code).toBe('SERVFAIL');
  });
});
