/**
 * Builders for Gateway API objects, with defaults applied as by the API server, and for a `GatewayClusterState` that
 * contains them.
 */
import type { ParentReference } from '../../../../api/kinds/gateways/reference-shapes.ts';
import { names } from '../../../../api/kinds/names.ts';
import { builtinKinds } from '../../../../api/kinds/registry.ts';
import type {
  EndpointSlice,
  Gateway,
  GatewayClass,
  GRPCRoute,
  HTTPRoute,
  ReferenceGrant,
  Secret,
  Service,
  TCPRoute,
  TLSRoute,
} from '../../../../api/kinds/resources.ts';
import type { AnyObject } from '../../../../api/meta/object-meta.ts';
import { compileSchema } from '../../../../api/server/schema/schema.ts';
import type { GatewayClusterState } from '../../../../controllers/networking/gateway/cluster-state.ts';
import { service, slice } from '../ingress/objects.ts';

let age = 0;

/**
 * Builds and validates an object that is newer than all previous ones. `name` is `NAME` or `NAMESPACE/NAME`.
 */
function buildObject(kindName: string, name: string, spec: object): AnyObject {
  const kind = builtinKinds.find((each) => each.group === names.Gateway.group && each.kind === kindName)!;
  const [own = '', namespace = 'default'] = name.split('/').reverse();
  const creationTimestamp = new Date(Date.UTC(2026, 0, 1) + ++age * 1000).toISOString();
  const object: AnyObject = {
    apiVersion: `${kind.group}/${kind.version}`,
    kind: kindName,
    metadata: { name: own, namespace, creationTimestamp, generation: 1 },
    spec: spec as Record<string, unknown>,
  };
  const schema = compileSchema(kind.schema);
  schema.applyDefaults(object);
  const causes = [...schema.validate(object), ...(kind.strategy.validate?.(object) ?? [])];
  if (causes.length > 0) throw new Error(JSON.stringify(causes));
  return object;
}

export const http = (fields: object = {}) => ({ name: 'http', port: 80, protocol: 'HTTP', ...fields });
export const https = (secret: string, fields: object = {}) => ({
  name: 'https',
  port: 443,
  protocol: 'HTTPS',
  tls: { certificateRefs: [{ name: secret }] },
  ...fields,
});

export const gateway = (listeners: object[] = [http()], spec: object = {}): Gateway =>
  buildObject('Gateway', 'web', { gatewayClassName: 'gantry', listeners, ...spec }) as unknown as Gateway;

const toWeb = { parentRefs: [{ name: 'web', namespace: 'default' }] };
export const httpRoute = (name: string, rules?: object[], spec: object = {}) =>
  buildObject('HTTPRoute', name, { ...toWeb, ...(rules ? { rules } : {}), ...spec }) as unknown as HTTPRoute;
export const grpcRoute = (name: string, rules: object[], spec: object = {}) =>
  buildObject('GRPCRoute', name, { ...toWeb, rules, ...spec }) as unknown as GRPCRoute;
export const tlsRoute = (name: string, backendRefs: object[], spec: object = {}) =>
  buildObject('TLSRoute', name, { ...toWeb, rules: [{ backendRefs }], ...spec }) as unknown as TLSRoute;
export const tcpRoute = (name: string, backendRefs: object[], spec: object = {}) =>
  buildObject('TCPRoute', name, { ...toWeb, rules: [{ backendRefs }], ...spec }) as unknown as TCPRoute;
export const grant = (namespace: string, from: object, to: object) =>
  buildObject('ReferenceGrant', `${namespace}/grant`, {
    from: [{ group: names.Gateway.group, namespace: 'default', ...from }],
    to: [{ group: '', ...to }],
  }) as unknown as ReferenceGrant;

export const ref = (name: string, weight?: number, fields: object = {}) => ({
  name,
  port: 80,
  ...(weight === undefined ? {} : { weight }),
  ...fields,
});
export const parent = (fields: Partial<ParentReference>) => ({ parentRefs: [{ name: 'web', ...fields }] });
export const path = (value: string, fields: object = {}) => ({ path: { value }, ...fields });

const ownClass = { metadata: { name: 'gantry' }, spec: { controllerName: 'gantry.dev/gateway' } };

/** Builds a `GatewayClusterState`. By default, each of `services` has one task that is named after it. */
export function worldOf({
  services = { 'default/web': {}, 'default/api': {} },
  secrets = {},
  slices = (key: string) => [slice({ [`${key.split('/')[1]}-0`]: '10.0.0.1' })],
  ...objects
}: Partial<Omit<GatewayClusterState, 'service' | 'secret'>> & {
  services?: Readonly<Record<string, object>>;
  secrets?: Readonly<Record<string, Secret>>;
} = {}): GatewayClusterState {
  return {
    classes: [ownClass as GatewayClass],
    gateways: [],
    httpRoutes: [],
    grpcRoutes: [],
    tlsRoutes: [],
    tcpRoutes: [],
    grants: [],
    labels: () => ({}),
    ...objects,
    service: (key): Service | undefined =>
      services[key] && service(key.split('/')[1]!, [{ port: 80, ...services[key] }]),
    slices: (key): readonly EndpointSlice[] => slices(key),
    secret: (key) => secrets[key],
  };
}
