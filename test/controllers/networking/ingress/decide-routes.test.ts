/** Tests the routes that the ingress proxies get for a given set of objects. */
import { describe, expect, it } from 'vitest';
import { decideRoutes } from '../../../../controllers/networking/ingress/decide-routes.ts';
import type { IngressClusterState } from '../../../../controllers/networking/ingress/route-draft.ts';
import { ingress, ownClass, secretFor, secretWithShortKey, service, slice, to, world } from './objects.ts';

const [shop, other] = [await secretFor('shop.example'), await secretFor('other.example')];
const weak = await secretWithShortKey('shop.example');
const web = { 'default/web': [service('web'), slice({ 'web-0-0': '10.0.0.1' })] } as const;
const services = { ...web, 'default/api': [service('api'), slice({ 'api-0-0': '10.0.0.2' })] } as never;

const problemsOf = (objects: IngressClusterState) =>
  Object.fromEntries(
    [...decideRoutes(objects).problems].map(([key, problems]) => [
      key,
      problems.map(({ message }) => message),
    ]),
  );
const reasonsOf = (objects: IngressClusterState) =>
  [...decideRoutes(objects).problems.values()].flat().map(({ reason }) => reason);

describe('rules', () => {
  it('become map entries by host and path, with the ready tasks of their Services as backends', () => {
    const rules = {
      'Shop.Example/': 'web',
      'shop.example/cart': 'api',
      '=shop.example/cart': 'web',
      '*.a.example': 'api',
    };
    const { routes } = decideRoutes(world([ingress('shop', rules)], { services }));
    expect([...routes.hosts]).toEqual([
      ['shop.example', 'shop.example'],
      ['.a.example', '*.a.example'],
    ]);
    expect(Object.fromEntries(routes.prefixes)).toEqual({
      'shop.example/': 'default:web:80',
      'shop.example/cart/': 'default:api:80',
      '*.a.example/': 'default:api:80',
    });
    expect([...routes.exact]).toEqual([['shop.example/cart', 'default:web:80']]);
    expect([...routes.backends.get('default:web:80')!]).toEqual([
      ['web-0-0', { address: '10.0.0.1', port: 8080, protocol: 'http' }],
    ]);
  });

  it.each([
    ['/a b', '/a%20b/'],
    ['/größe', '/gr%C3%B6%C3%9Fe/'],
    ['/%61%2d%c3%bc', '/a-%C3%BC/'],
    ['/a;b#c', '/a;b%23c/'],
  ])('normalize the path %s in the same way as request paths', (path, place) => {
    const { routes } = decideRoutes(world([ingress('i', { [`h.example${path}`]: 'web' })], { services }));
    expect([...routes.prefixes.keys()]).toEqual([`h.example${place}`]);
  });

  it.each(['/a//b', '/a/../b', '/a%2Fb', '/a%5cb', '/a\\b'])(
    'with the path %s are skipped and reported as BadPath',
    (path) => {
      const objects = world([ingress('i', { [`h.example${path}`]: 'web' })], { services });
      expect(reasonsOf(objects)).toEqual(['BadPath']);
      expect(decideRoutes(objects).routes.prefixes.size).toBe(0);
    },
  );

  it('are skipped if the path is so long that HAProxy would read its tail as a rule for another host', () => {
    const path = `/${'a'.repeat(16_370)}shop.example/admin`;
    const objects = world([ingress('i', { [`h.example${path}`]: 'web' })], { services });
    expect(reasonsOf(objects)).toEqual(['BadPath']);
    expect(decideRoutes(objects).routes.prefixes.size).toBe(0);
  });

  it.each(['a b', '10.0.0.1 x', '*.*.a', 'a\nb', 'a;b', '*'])(
    'for the host %j are skipped and reported as BadHost',
    (host) => {
      const objects = world([ingress('i', { [host]: 'web' })], { services });
      expect(reasonsOf(objects)).toEqual(['BadHost']);
      expect(decideRoutes(objects).routes.hosts.size).toBe(0);
    },
  );

  it('of other Ingress classes are ignored', () => {
    const [nginx, old] = [
      ingress('nginx', { 'a.example': 'web' }, { ingressClassName: 'nginx' }),
      ingress('old', { 'b.example': 'web' }),
    ];
    delete old.spec!.ingressClassName;
    old.metadata.annotations = { 'kubernetes.io/ingress.class': 'gantry' };
    const classes = [
      ownClass,
      { metadata: { name: 'nginx' }, spec: { controller: 'k8s.io/nginx' } },
    ] as never;
    const decision = decideRoutes(world([nginx, old], { services, classes }));
    expect([...decision.problems.keys()]).toEqual(['default/old']);
    expect([...decision.routes.hosts.keys()]).toEqual(['b.example']);
  });
});

describe('when two Ingresses conflict', () => {
  it('on host and path, the older is served and the newer reports the conflict', () => {
    const [older, newer] = [
      ingress('older', { 'shop.example/': 'web' }),
      ingress('newer', { 'shop.example/': 'api', 'shop.example/api': 'api' }),
    ];
    const objects = world([newer, older], { services });
    expect(Object.fromEntries(decideRoutes(objects).routes.prefixes)).toEqual({
      'shop.example/': 'default:web:80',
      'shop.example/api/': 'default:api:80',
    });
    expect(problemsOf(objects)).toEqual({
      'default/older': [],
      'default/newer': ['shop.example/ is already routed by the older Ingress default/older'],
    });
  });

  it('across namespaces, the older owns the host and its certificate', () => {
    const mine = ingress('mine', { 'shop.example/': 'web' });
    const tls = [{ hosts: ['shop.example'], secretName: 'shop' }];
    const theirs = ingress('theirs', { 'shop.example/admin': 'web' }, { namespace: 'other', tls });
    const objects = world([theirs, mine], { services, secrets: { 'other/shop': shop } });
    expect(decideRoutes(objects).routes.certificates.size).toBe(0);
    expect([...decideRoutes(objects).routes.prefixes.keys()]).toEqual(['shop.example/']);
    expect(problemsOf(objects)['other/theirs']).toEqual([
      'host shop.example: Ingress default/mine used this host first, so only the namespace of that Ingress can use the host',
    ]);
  });
});

describe('a default backend', () => {
  it('gets unmatched requests for its hosts, or all unmatched requests if it has no hosts', () => {
    const named = ingress('named', { 'a.example/x': 'web' }, { defaultBackend: to('api') });
    const whole = ingress('whole', { 'b.example/': 'web' }, { defaultBackend: to('api') });
    const bare = ingress('bare', {}, { defaultBackend: to('web') });
    const { routes } = decideRoutes(world([named, whole, bare], { services }));
    expect(Object.fromEntries(routes.prefixes)).toEqual({
      'a.example/x/': 'default:web:80',
      'a.example/': 'default:api:80',
      'b.example/': 'default:web:80',
    });
    expect([...routes.exact]).toEqual([['!', 'default:web:80']]);
    // These are the rule names that appear in logs and metrics.
    expect(Object.fromEntries(routes.rules ?? [])).toEqual({
      'a.example/x/': 'Ingress/default/named/0.0',
      'a.example/': 'Ingress/default/named/default',
      'b.example/': 'Ingress/default/whole/0.0',
      '=!': 'Ingress/default/bare/default',
    });
  });
});

describe('a backend', () => {
  const serversFor = (endpoints: Parameters<typeof slice>[0]) => {
    const found = { 'default/web': [service('web'), slice(endpoints)] } as never;
    const { routes } = decideRoutes(world([ingress('i', { 'a.example': 'web' })], { services: found }));
    return [...routes.backends.get('default:web:80')!.keys()];
  };

  it('excludes terminating tasks unless no other task is ready', () => {
    const ending = { ready: false, serving: true, terminating: true };
    expect(serversFor({ a: ['10.0.0.1', ending], b: '10.0.0.2' })).toEqual(['b']);
    expect(serversFor({ a: ['10.0.0.1', ending], b: ['10.0.0.2', { ready: false }] })).toEqual(['a']);
  });

  it('excludes node-local and invalid addresses', () => {
    const written = [
      '127.0.0.1',
      '169.254.169.254',
      '0.0.0.0',
      '224.0.0.1',
      '::1',
      '::ffff:127.0.0.1',
      'fe80::1',
      'node',
    ];
    expect(serversFor(Object.fromEntries(written.map((address, at) => [`t${at}`, address])))).toEqual([]);
    expect(serversFor({ a: 'fd00::1' })).toEqual(['a']);
  });

  it('resolves a named port per slice, and takes the protocol from appProtocol', () => {
    const ports = [
      { port: 80, name: 'http' },
      { port: 9090, name: 'grpc', appProtocol: 'kubernetes.io/h2c' },
    ];
    const found = {
      'default/web': [
        service('web', ports),
        slice({ a: '10.0.0.1' }, [{ name: 'grpc', port: 1 }]),
        slice({ b: '10.0.0.1' }, [{ name: 'grpc', port: 2 }]),
      ],
    } as never;
    const backend = { service: { name: 'web', port: { name: 'grpc' } } };
    const { routes } = decideRoutes(
      world([ingress('i', {}, { defaultBackend: backend })], { services: found }),
    );
    expect([...routes.backends]).toEqual([
      [
        'default:web:9090',
        new Map([
          ['a', { address: '10.0.0.1', port: 1, protocol: 'h2c' }],
          ['b', { address: '10.0.0.1', port: 2, protocol: 'h2c' }],
        ]),
      ],
    ]);
  });

  it.each([
    ['is not there', {}, 'Service web not found: requests get 503'],
    [
      'lacks the port',
      { 'default/web': [service('web', [{ port: 81, name: 'x' }])] },
      'Service web has no TCP port 80 (available ports: 81 x): requests get 503',
    ],
    [
      'has no task',
      { 'default/web': [service('web'), slice({})] },
      'Service web has no ready endpoints: requests get 503',
    ],
  ])('whose Service %s responds with 503, and the Ingress reports it', (_what, found, message) => {
    const objects = world([ingress('i', { 'a.example': 'web' })], { services: found as never });
    expect(problemsOf(objects)).toEqual({ 'default/i': [message] });
    const backend = decideRoutes(objects).routes.prefixes.get('a.example/')!;
    expect(decideRoutes(objects).routes.backends.get(backend)?.size ?? 0).toBe(0);
  });

  it('that is scaled to zero is woken through the cluster IP of its Service', () => {
    const asleep = service('web', [{ port: 80 }], { clusterIP: '10.96.0.9' });
    asleep.metadata.annotations = { 'gantry.dev/wakes': 'web' };
    const found = { 'default/web': [asleep, slice({})] } as never;
    const { routes } = decideRoutes(world([ingress('i', { 'a.example': 'web' })], { services: found }));
    expect([...routes.backends.get('default:web:80')!.values()]).toEqual([
      { address: '10.96.0.9', port: 80, protocol: 'http', wakes: true },
    ]);
  });
});

describe('TLS', () => {
  const tls = (secretName: string, ...hosts: string[]) => ({
    tls: [{ secretName, ...(hosts[0] ? { hosts } : {}) }],
  });

  it('uses a certificate for the listed hosts, or else for the hosts that the certificate names', () => {
    const objects = world(
      [
        ingress('a', { 'shop.example': 'web' }, tls('shop', 'shop.example')),
        ingress('b', { 'other.example': 'web' }, tls('other')),
      ],
      { services, secrets: { 'default/shop': shop, 'default/other': other } },
    );
    const { routes } = decideRoutes(objects);
    expect([...routes.certificates].map(([key, { hosts }]) => [key, hosts])).toEqual([
      ['default/shop', ['shop.example']],
      ['default/other', ['other.example']],
    ]);
    expect(routes.certificates.get('default/shop')?.pem).toMatch(
      /^-----BEGIN CERTIFICATE-----\n[^-]+-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\n[^-]+-----END PRIVATE KEY-----\n$/,
    );
    expect(reasonsOf(objects)).toEqual([]);
  });

  it("reports no problem for a pending automatic certificate, and serves ACME challenges for the host's owner", () => {
    const thumbprint = 't'.repeat(43);
    const asking = (name: string, host: string, namespace: string, account = thumbprint) => {
      const tls = [{ hosts: [host, `www.${host}`], secretName: 'cert' }];
      const made = ingress(name, { [host]: 'web' }, { namespace, tls });
      made.metadata.annotations = { 'gantry.dev/certificate': 'auto', 'gantry.dev/acme-thumbprint': account };
      return made;
    };
    const ingresses = [
      asking('first', 'a.example', 'one'),
      asking('second', 'a.example', 'two', 'u'.repeat(43)),
      asking('third', 'b.example', 'two', 'no thumbprint'),
    ];
    const { routes, problems } = decideRoutes(world(ingresses));
    expect([...routes.challenges]).toEqual([
      ['a.example', thumbprint],
      ['www.a.example', thumbprint],
    ]);
    expect(problems.get('one/first')?.map(({ reason }) => reason)).toEqual(['ServiceNotFound']);
  });

  it('does not remove its hosts from the catch-all rules', () => {
    const objects = world([ingress('a', { '/': 'web' }, tls('shop', 'shop.example'))], {
      services,
      secrets: { 'default/shop': shop },
    });
    const { hosts, prefixes, certificates } = decideRoutes(objects).routes;
    expect(certificates.get('default/shop')?.hosts).toEqual(['shop.example']);
    expect([[...hosts], [...prefixes]]).toEqual([[], [['*/', 'default:web:80']]]);
  });

  const mixed = { data: { 'tls.crt': shop.data!['tls.crt'], 'tls.key': other.data!['tls.key'] } } as never;
  it.each([
    ['is missing', undefined, 'does not exist'],
    [
      'has a short key',
      weak,
      'has a key or signature that is too weak for OpenSSL security level 2, such as RSA below 2048 bits or SHA-1',
    ],
    ['has another key', mixed, 'has a private key that does not match its certificate'],
    [
      'has nonsense',
      { data: { 'tls.crt': 'eA==', 'tls.key': 'eA==' } } as never,
      'has no certificate in tls.crt',
    ],
  ])(
    'with a Secret that %s falls back to a self-signed certificate and keeps routing',
    (_what, secret, why) => {
      const objects = world([ingress('a', { 'shop.example': 'web' }, tls('shop', 'shop.example'))], {
        services,
        secrets: secret ? { 'default/shop': secret } : {},
      });
      expect(problemsOf(objects)).toEqual({
        'default/a': [`Secret shop ${why}; a self-signed certificate is served instead`],
      });
      expect(decideRoutes(objects).routes.prefixes.size).toBe(1);
    },
  );

  it('reports a certificate that is not valid for the host', () => {
    const objects = world([ingress('a', { 'shop.example': 'web' }, tls('other', 'shop.example'))], {
      services,
      secrets: { 'default/other': other },
    });
    expect(problemsOf(objects)['default/a']).toEqual([
      'the certificate in Secret other is not valid for host shop.example',
    ]);
  });
});
