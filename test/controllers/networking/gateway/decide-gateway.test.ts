/**
 * Tests the decisions for a Gateway and its routes. Cases are named after the equivalent Gateway API
 * conformance tests.
 */
import { describe, expect, it } from 'vitest';
import type { GatewayClusterState } from '../../../../controllers/networking/gateway/cluster-state.ts';
import { decideGateway } from '../../../../controllers/networking/gateway/decide-gateway.ts';
import { isServed } from '../../../../controllers/networking/gateway/listeners.ts';
import { secretFor } from '../ingress/objects.ts';
import {
  gateway,
  grant,
  grpcRoute,
  http,
  httpRoute,
  https,
  parent,
  path,
  ref,
  tcpRoute,
  tlsRoute,
  worldOf,
} from './objects.ts';

const shop = await secretFor('shop.example');

/**
 * Returns `NAME Accepted ResolvedRefs` for each route. A condition that is false is replaced by its reason.
 */
const verdictsOf = (world: GatewayClusterState, of = gateway()): string[] =>
  decideGateway(of, world).verdicts.map(({ route, refusal, unresolved, partly }) =>
    [
      route.object.metadata.name,
      refusal?.reason ?? 'Accepted',
      unresolved?.reason ?? 'ResolvedRefs',
      partly?.reason ?? [],
    ]
      .flat()
      .join(' '),
  );

describe('a route', () => {
  const service = [{ backendRefs: [ref('web')] }];
  const elsewhere = [{ backendRefs: [ref('web', 1, { namespace: 'team' })] }];
  const shared = { 'default/web': {}, 'team/web': {} };
  const allowed = (from: object, to: object) => ({ services: shared, grants: [grant('team', from, to)] });
  const fromAll = (fields: object = {}) =>
    http({ allowedRoutes: { namespaces: { from: 'All' } }, ...fields });

  it.each<[string, Partial<Parameters<typeof worldOf>[0]>, object[], string]>([
    [
      'HTTPRouteSimpleSameNamespace',
      { httpRoutes: [httpRoute('a', service)] },
      [http()],
      'Accepted ResolvedRefs',
    ],
    [
      'HTTPRouteCrossNamespace',
      { httpRoutes: [httpRoute('team/a', service)], services: shared },
      [fromAll()],
      'Accepted ResolvedRefs',
    ],
    [
      'HTTPRouteInvalidCrossNamespaceParentRef',
      { httpRoutes: [httpRoute('team/a', service)], services: shared },
      [http()],
      'NotAllowedByListeners ResolvedRefs',
    ],
    [
      'HTTPRouteInvalidParentRefNotMatchingSectionName',
      { httpRoutes: [httpRoute('a', service, parent({ sectionName: 'other' }))] },
      [http()],
      'NoMatchingParent ResolvedRefs',
    ],
    [
      'HTTPRouteInvalidParentRefNotMatchingListenerPort',
      { httpRoutes: [httpRoute('a', service, parent({ port: 81 }))] },
      [http()],
      'NoMatchingParent ResolvedRefs',
    ],
    [
      'HTTPRouteInvalidParentRefSectionNameNotMatchingPort',
      { httpRoutes: [httpRoute('a', service, parent({ sectionName: 'http', port: 81 }))] },
      [http(), http({ name: 'other', port: 81 })],
      'NoMatchingParent ResolvedRefs',
    ],
    [
      'HTTPRouteHostnameIntersection',
      { httpRoutes: [httpRoute('a', service, { hostnames: ['a.example'] })] },
      [http({ hostname: '*.b.example' })],
      'NoMatchingListenerHostname ResolvedRefs',
    ],
    [
      'HTTPRouteDisallowedKind',
      { tlsRoutes: [tlsRoute('a', [ref('web')])] },
      [http()],
      'NotAllowedByListeners ResolvedRefs',
    ],
    [
      'HTTPRouteInvalidBackendRefUnknownKind',
      {
        httpRoutes: [
          httpRoute('a', [{ backendRefs: [ref('web', 1, { group: 'x.example', kind: 'Bucket' })] }]),
        ],
      },
      [http()],
      'Accepted InvalidKind',
    ],
    [
      'HTTPRouteInvalidNonExistentBackendRef',
      { httpRoutes: [httpRoute('a', [{ backendRefs: [ref('nobody')] }])] },
      [http()],
      'Accepted BackendNotFound',
    ],
    [
      'HTTPRouteInvalidCrossNamespaceBackendRef',
      { httpRoutes: [httpRoute('a', elsewhere)], services: shared },
      [http()],
      'Accepted RefNotPermitted',
    ],
    [
      'HTTPRouteReferenceGrant',
      {
        httpRoutes: [httpRoute('a', elsewhere)],
        ...allowed({ kind: 'HTTPRoute' }, { kind: 'Service', name: 'web' }),
      },
      [http()],
      'Accepted ResolvedRefs',
    ],
    [
      'HTTPRouteInvalidReferenceGrant',
      { httpRoutes: [httpRoute('a', elsewhere)], ...allowed({ kind: 'GRPCRoute' }, { kind: 'Service' }) },
      [http()],
      'Accepted RefNotPermitted',
    ],
    [
      'TLSRouteInvalidReferenceGrant',
      {
        tlsRoutes: [tlsRoute('a', elsewhere[0]!.backendRefs)],
        ...allowed({ kind: 'TLSRoute' }, { kind: 'Secret' }),
      },
      [{ name: 'tls', port: 443, protocol: 'TLS', tls: { mode: 'Passthrough' } }],
      'Accepted RefNotPermitted',
    ],
  ])('%s', (_name, objects, listeners, expected) => {
    expect(verdictsOf(worldOf(objects), gateway(listeners))).toEqual([`a ${expected}`]);
  });

  it('with unsupported rules is rejected, or partially accepted if it also has valid rules', () => {
    const regular = {
      matches: [{ path: { type: 'RegularExpression', value: '/a+' } }],
      backendRefs: [ref('web')],
    };
    const extension = {
      filters: [{ type: 'ExtensionRef', extensionRef: { group: 'x.example', kind: 'Guard', name: 'a' } }],
    };
    const smuggling = {
      filters: [{ type: 'RequestHeaderModifier', requestHeaderModifier: { remove: ['Content-Length'] } }],
    };
    const httpRoutes = [
      httpRoute('none', [regular]),
      httpRoute('some', [regular, ...service]),
      httpRoute('extension', [extension]),
      httpRoute('smuggling', [smuggling]),
    ];
    expect(verdictsOf(worldOf({ httpRoutes }))).toEqual([
      'none UnsupportedValue ResolvedRefs',
      'some Accepted ResolvedRefs UnsupportedValue',
      'extension UnsupportedValue ResolvedRefs',
      'smuggling UnsupportedValue ResolvedRefs',
    ]);
  });

  it('for gRPC cannot share a hostname with an older HTTPRoute', () => {
    const httpRoutes = [httpRoute('older', service, { hostnames: ['a.example'] })];
    const grpcRoutes = [
      grpcRoute('same', service, { hostnames: ['*.example'] }),
      grpcRoute('other', service, { hostnames: ['b.test'] }),
    ];
    expect(verdictsOf(worldOf({ httpRoutes, grpcRoutes }))).toEqual([
      'older Accepted ResolvedRefs',
      'same HostnameConflict ResolvedRefs',
      'other Accepted ResolvedRefs',
    ]);
  });
});

describe('listeners', () => {
  const passed = { name: 'tls', port: 443, protocol: 'TLS', tls: { mode: 'Passthrough' } };
  const inTeam = { tls: { certificateRefs: [{ name: 'shop', namespace: 'team' }] } };
  it.each<[string, object[], Parameters<typeof worldOf>[0], string[]]>([
    [
      'GatewayInvalidRouteKind',
      [http({ allowedRoutes: { kinds: [{ kind: 'Odd' }, { kind: 'HTTPRoute' }] } })],
      {},
      ['InvalidRouteKinds HTTPRoute'],
    ],
    ['GatewayListenerUnsupportedProtocol', [http({ protocol: 'UDP' })], {}, ['UnsupportedProtocol ']],
    ['GatewayInvalidTLSConfiguration', [https('nothing')], {}, ['InvalidCertificateRef HTTPRoute,GRPCRoute']],
    [
      'GatewaySecretMissingReferenceGrant',
      [https('', inTeam)],
      { secrets: { 'team/shop': shop } },
      ['RefNotPermitted HTTPRoute,GRPCRoute'],
    ],
    [
      'GatewaySecretReferenceGrantSpecific',
      [https('', inTeam)],
      {
        secrets: { 'team/shop': shop },
        grants: [grant('team', { kind: 'Gateway' }, { kind: 'Secret', name: 'shop' })],
      },
      ['served HTTPRoute,GRPCRoute'],
    ],
    [
      'GatewaySecretInvalidReferenceGrant',
      [https('', inTeam)],
      {
        secrets: { 'team/shop': shop },
        grants: [grant('team', { kind: 'Gateway' }, { kind: 'Secret', name: 'other' })],
      },
      ['RefNotPermitted HTTPRoute,GRPCRoute'],
    ],
    ['TLSRouteListenerPassthroughSupportedKinds', [passed], {}, ['served TLSRoute']],
    [
      'two protocols on one port',
      [http(), { name: 'db', port: 80, protocol: 'TCP' }],
      {},
      ['ProtocolConflict HTTPRoute,GRPCRoute', 'ProtocolConflict TCPRoute'],
    ],
    [
      'one host by two protocols',
      [https('shop', { hostname: 'shop.example' }), { ...passed, hostname: 'shop.example' }],
      { secrets: { 'default/shop': shop } },
      ['HostnameConflict HTTPRoute,GRPCRoute', 'HostnameConflict TLSRoute'],
    ],
  ])('%s', (_name, listeners, objects, expected) => {
    const decided = decideGateway(gateway(listeners), worldOf(objects)).listeners;
    expect(
      decided.map((listener) => {
        const { conflict, refusal, unresolved, kinds } = listener;
        const problem = conflict ?? refusal ?? unresolved;
        expect(isServed(listener)).toBe(problem === undefined || problem.reason === 'InvalidRouteKinds');
        return `${problem?.reason ?? 'served'} ${kinds}`;
      }),
    ).toEqual(expected);
  });

  it('GatewayWithAttachedRoutes: count their attached routes', () => {
    const httpRoutes = [
      httpRoute('all', undefined),
      httpRoute('one', undefined, { hostnames: ['a.example'] }),
      httpRoute('none', undefined, { hostnames: ['c.test'], ...parent({ sectionName: 'wild' }) }),
    ];
    const listeners = [http(), http({ name: 'wild', port: 8080, hostname: '*.example' })];
    const decided = decideGateway(gateway(listeners), worldOf({ httpRoutes })).listeners;
    expect(decided.map(({ attachedRoutes }) => attachedRoutes)).toEqual([2, 2]);
  });
});

describe('the proxy configuration', () => {
  const to = (name: string, ...matches: object[]) => ({ matches, backendRefs: [ref(name)] });
  const target = (world: GatewayClusterState, place: string): unknown => {
    const { exact, prefixes, plans } = decideGateway(gateway(), world).routes;
    const follow = (name: string | undefined): unknown => {
      const plan = plans.get(name ?? '');
      if (!plan) return name?.split(':')[1];
      return [plan.shares[0]?.backend.split(':')[1], follow(plan.otherwise)];
    };
    return follow(exact.get(`80/*${place}`) ?? prefixes.get(`80/*${place}`));
  };

  it('HTTPRouteMatching: maps a path directly to its backend if the rule has no other conditions', () => {
    const httpRoutes = [httpRoute('a', [to('web', path('/')), to('api', path('/v2'))])];
    const { routes } = decideGateway(gateway(), worldOf({ httpRoutes }));
    expect([...routes.prefixes]).toEqual([
      ['80/*/', 'default:web:80'],
      ['80/*/v2/', 'default:api:80'],
    ]);
    expect(routes.plans.size).toBe(0);
    expect([...routes.ports!]).toEqual([[80, 'http']]);
  });

  it('HTTPRoutePathMatchOrder: falls through conditional rules in order of precedence, up to an unconditional rule', () => {
    const services = Object.fromEntries(
      ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => [`default/${name}`, {}]),
    );
    const header = (name: string) => ({ name, value: 'x' });
    const httpRoutes = [
      httpRoute('older', [to('a', path('/')), to('b', path('/v', { headers: [header('x')] }))]),
      httpRoute('newer', [
        to('c', path('/v', { headers: [header('y')] })),
        to('d', path('/v', { headers: [header('x'), header('y')] })),
        to('e', path('/v', { method: 'PUT' })),
        to('f', { path: { type: 'Exact', value: '/v' }, queryParams: [header('x')] }),
      ]),
    ];
    const world = worldOf({ services, httpRoutes });
    const chain = ['e', ['d', ['b', ['c', 'a']]]];
    expect(target(world, '/v/')).toEqual(chain);
    expect(target(world, '/v')).toEqual(['f', chain]);
  });

  it('HTTPRouteRequestPercentageMirror: mirrors requests to a Service only if the reference is permitted', () => {
    const mirror = (backendRef: object) => ({
      type: 'RequestMirror',
      requestMirror: { backendRef, fraction: { numerator: 1, denominator: 8 } },
    });
    const filters = [mirror(ref('api')), mirror(ref('api', undefined, { namespace: 'team' }))];
    const world = worldOf({ httpRoutes: [httpRoute('a', [{ filters, backendRefs: [ref('web')] }])] });
    expect(verdictsOf(world)).toEqual(['a Accepted RefNotPermitted']);
    const [plan] = decideGateway(gateway(), world).routes.plans.values();
    expect(plan?.copies).toEqual([{ servers: ['10.0.0.1:8080'], share: 125_000 }]);
  });

  it('GatewayHTTPListenerIsolation: assigns a host to the most specific listener, even if that listener has no route', () => {
    const listeners = [
      http(),
      http({ name: 'one', hostname: 'one.example' }),
      http({ name: 'wild', hostname: '*.example' }),
    ];
    const httpRoutes = [
      httpRoute('a', [to('web', path('/'))], {
        hostnames: ['one.example', 'two.example', 'a.test'],
        ...parent({ sectionName: 'http' }),
      }),
      httpRoute('b', [to('api', path('/'))], parent({ sectionName: 'wild' })),
    ];
    const { hosts, prefixes } = decideGateway(gateway(listeners), worldOf({ httpRoutes })).routes;
    expect([...hosts.keys()].sort()).toEqual(['80/', '80/*', '80/.example', '80/a.test', '80/one.example']);
    expect(Object.fromEntries(prefixes)).toEqual({
      '80/a.test/': 'default:web:80',
      '80/*.example/': 'default:api:80',
    });
  });

  it('ignores the hosts of rejected and empty routes, so that other routes keep serving them', () => {
    const httpRoutes = [httpRoute('a', [to('web', path('/'))], { hostnames: ['*.example'] })];
    const grpcRoutes = [
      grpcRoute('refused', [to('api')], { hostnames: ['one.example'] }),
      grpcRoute('empty', [], { hostnames: ['a.test'] }),
    ];
    const { hosts } = decideGateway(gateway(), worldOf({ httpRoutes, grpcRoutes })).routes;
    expect([...hosts.keys()].sort()).toEqual(['80/', '80/*', '80/.example']);
  });

  it('GRPCExactMethodMatching: maps methods to paths and uses HTTP/2 to the backends', () => {
    const method = { service: 'shop.Cart', method: 'Add' };
    const grpcRoutes = [
      grpcRoute('a', [to('web', { method }), to('api', { method: { service: 'shop.Cart' } })]),
    ];
    const { exact, prefixes, backends } = decideGateway(gateway(), worldOf({ grpcRoutes })).routes;
    expect([[...exact], [...prefixes]]).toEqual([
      [['80/*/shop.Cart/Add', 'default:web:80:h2c']],
      [['80/*/shop.Cart/', 'default:api:80:h2c']],
    ]);
    expect(backends.get('default:web:80:h2c')?.get('web-0')?.protocol).toBe('h2c');
  });

  it('routes TCP connections by port and TLS connections by SNI', () => {
    const listeners = [
      { name: 'db', port: 5432, protocol: 'TCP' },
      { name: 'tls', port: 443, protocol: 'TLS', tls: { mode: 'Passthrough' } },
    ];
    const world = worldOf({
      tcpRoutes: [tcpRoute('older', [ref('web')]), tcpRoute('newer', [ref('api')])],
      tlsRoutes: [tlsRoute('a', [ref('web', 3), ref('nobody', 1)], { hostnames: ['a.example'] })],
    });
    const { exact, plans, ports } = decideGateway(gateway(listeners), world).routes;
    expect(Object.fromEntries(exact)).toEqual({
      '5432/': 'default:web:80:tcp',
      '443/*': 'refused',
      '443/a.example': '?443/a.example',
    });
    expect(plans.get('?443/a.example')?.shares).toEqual([
      { backend: 'default:web:80:tcp', weight: 3 },
      { backend: 'refused', weight: 1 },
    ]);
    expect([...ports!]).toEqual([
      [5432, 'tcp'],
      [443, 'tls'],
    ]);
  });

  it('escapes or drops values that could inject a line or a rule', () => {
    const odd = httpRoute('a', [to('web', path('/', { headers: [{ name: 'x', value: 'a' }] }))]);
    odd.spec.rules[0]!.matches[0]!.headers![0]!.value = 'a\nb|b:1:other';
    const route = httpRoute('b', [
      {
        filters: [
          {
            type: 'URLRewrite',
            urlRewrite: { path: { type: 'ReplaceFullPath', replaceFullPath: '/a b\r\nX: y' } },
          },
        ],
      },
    ]);
    const { plans } = decideGateway(gateway(), worldOf({ httpRoutes: [odd, route] })).routes;
    const [changed, plain] = [...plans.values()];
    expect([changed?.path, plain?.path]).toEqual([{ path: '/a%20b%0D%0AX:%20y' }, undefined]);
  });
});

it('a backend whose tasks do not listen on its port does not count as ready', () => {
  const world = worldOf({
    httpRoutes: [httpRoute('shop', [{ backendRefs: [ref('web'), ref('api')] }])],
    closedPort: (_namespace, servers) =>
      servers.has('api-0') ? { reason: 'PortNotListening', message: '' } : undefined,
  });
  expect(Object.fromEntries(decideGateway(gateway(), world).summary.backends)).toEqual({
    'default/web:80': true,
    'default/api:80': false,
  });
});

it('a route that takes its namespace over the entries of a Gateway is refused, and the others are served', () => {
  const listeners = Array.from({ length: 64 }, (_, index) => http({ name: `l${index}`, port: 8000 + index }));
  const hostnames = Array.from({ length: 400 }, (_, index) => `h${index}.example`);
  const rules = [{ backendRefs: [ref('web')] }];
  const httpRoutes = [httpRoute('a', rules), httpRoute('b', rules, { hostnames }), httpRoute('c', rules)];
  expect(verdictsOf(worldOf({ httpRoutes }), gateway(listeners))).toEqual([
    'a Accepted ResolvedRefs',
    'b UnsupportedValue ResolvedRefs',
    'c Accepted ResolvedRefs',
  ]);
});
