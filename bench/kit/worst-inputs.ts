/**
 * The most expensive input that we know for each place where a shared process computes on a tenant's input
 * (docs/security/tenant-limits.md). Where a limit refuses the worst input, the largest admitted one follows.
 */
import { generateKeyPairSync } from 'node:crypto';
import {
  selfCallingTemplate,
  withExpression,
  worstExpressions,
  worstToRun,
  worstToValidate,
} from '../../test/kit/worst-workflows.ts';

export interface Request {
  /** A path, in which `~` stands for `namespaces/` and the tenant's namespace. */
  path: string;
  /** Defaults to POST, or to GET without a body. */
  method?: string;
  /** A string is sent as it is, and anything else as JSON. */
  body?: unknown;
  contentType?: string;
}

export interface Place {
  /** What an administrator has installed. */
  installed?(): Request[];
  /** Sent once, in order. */
  once?(): Request[];
  /** Sent after `once`, again and again and in parallel. */
  repeated?(): Request[];
}

const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));
const mapOf = <T>(count: number, value: T, prefix = 'k'): Record<string, T> =>
  Object.fromEntries(times(count, (index) => [`${prefix}${index}`, value]));

const jobs = '/apis/gantry.dev/v1/~/jobs';
const configMaps = '/api/v1/~/configmaps';
const services = '/api/v1/~/services';
const policies = '/apis/networking.k8s.io/v1/~/networkpolicies';
const ingresses = '/apis/networking.k8s.io/v1/~/ingresses';
const gatewayApi = '/apis/gateway.networking.k8s.io/v1/~';
const workflows = '/apis/gantry.dev/v1/~/workflows';
const widgets = '/apis/bench.example.com/v1/~/widgets';

const create = (path: string, name: string, fields: object): Request => ({
  path,
  body: { metadata: { name }, ...fields },
});
const dryRun = (path: string, fields: object): Request => create(`${path}?dryRun=All`, 'dry', fields);
const patch = (path: string, type: string, body: unknown): Request => ({
  path,
  method: 'PATCH',
  contentType: `application/${type}`,
  body,
});

const main = { name: 'main', command: ['sleep', '600'] };
/** No node has this label, so the tasks stay pending. */
const nowhere = { nodeSelector: { absent: 'true' } };

function job(name: string, task: object, spec: object = {}): Request {
  const template = { spec: { containers: [main], terminationGracePeriodSeconds: 0, ...task } };
  return create(jobs, name, { spec: { type: 'Service', replicas: 1, template, ...spec } });
}

/** A task spec with nearly the most fields that a stored job may have. */
const widestTask = (): object => ({
  ...nowhere,
  containers: times(16, (at) => ({
    ...main,
    name: `c${at}`,
    env: times(1000, (index) => ({ name: `V${index}`, value: 'x' })),
  })),
});

const absent = (count: number): object[] =>
  times(count, (index) => ({ key: `k${index}`, operator: 'DoesNotExist' }));

const backend = { service: { name: 'web', port: { number: 80 } } };
const web = create(services, 'web', { spec: { selector: { app: 'web' }, ports: [{ port: 80 }] } });

function ingress(
  name: string,
  paths: (host: number) => string[],
  { hosts = 1, annotations = {} } = {},
): Request {
  const rules = times(hosts, (host) => ({
    host: `h${host}.${name}.example.com`,
    http: { paths: paths(host).map((path) => ({ path, pathType: 'ImplementationSpecific', backend })) },
  }));
  return {
    path: ingresses,
    body: { metadata: { name, annotations }, spec: { ingressClassName: 'gantry', rules } },
  };
}

function route(name: string, { parents = 1, hosts = 1, matches = 1, kind = 'httproutes' }): Request {
  const match = (index: number): object => ({ headers: [{ name: 'x', value: `${name}-${index}` }] });
  return create(`${gatewayApi}/${kind}`, name, {
    spec: {
      parentRefs: times(parents, (index) =>
        parents > 1 ? { name: 'wide', sectionName: `l${index}` } : { name: 'wide' },
      ),
      hostnames: times(hosts, (index) => `h${index}.${name}.example.com`),
      rules: [{ matches: times(matches, match), backendRefs: [{ name: 'web', port: 80 }] }],
    },
  });
}

function policy(name: string, { rules = 1, peers = 1, namedPorts = 0 }): Request {
  const egress = times(rules, (rule) => ({
    to: times(peers, (peer) => ({
      namespaceSelector: {},
      podSelector:
        peers * rules > 1000
          ? {}
          : { matchExpressions: [{ key: `${name}-${rule}-${peer}`, operator: 'DoesNotExist' }] },
    })),
    ports: times(namedPorts, (index) => ({ port: `p${index}` })),
  }));
  return create(policies, name, { spec: { podSelector: {}, policyTypes: ['Egress'], egress } });
}

function widgetDefinition(): Request[] {
  const name = { type: 'string', pattern: '^[A-Za-z0-9+/]*={0,2}$' };
  const unique = { rule: 'self.all(a, self.exists_one(b, a == b))' };
  const properties = {
    texts: { type: 'array', items: name },
    duration: { type: 'string', format: 'duration' },
    numbers: { type: 'array', items: { type: 'integer' }, 'x-kubernetes-validations': [unique] },
    search: {
      type: 'object',
      properties: { text: { type: 'string' }, pattern: { type: 'string' } },
      'x-kubernetes-validations': [{ rule: 'self.text.matches(self.pattern)' }],
    },
  };
  const version = {
    name: 'v1',
    served: true,
    storage: true,
    schema: { openAPIV3Schema: { type: 'object', properties: { spec: { type: 'object', properties } } } },
    additionalPrinterColumns: [{ name: 'Texts', type: 'string', jsonPath: '.spec.texts[*]' }],
  };
  const group = 'bench.example.com';
  const labels = { 'rbac.authorization.k8s.io/aggregate-to-edit': 'true' };
  return [
    create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', `widgets.${group}`, {
      spec: { group, scope: 'Namespaced', names: { plural: 'widgets', kind: 'Widget' }, versions: [version] },
    }),
    {
      path: '/apis/rbac.authorization.k8s.io/v1/clusterroles',
      body: {
        metadata: { name: 'widgets', labels },
        rules: [{ verbs: ['*'], apiGroups: [group], resources: ['*'] }],
      },
    },
  ];
}

/** Each variable is twice as long as the one before. */
const doubling = (): object[] =>
  times(60, (index) => ({
    name: `V${index}`,
    value: index === 0 ? 'x' : `$(V${index - 1})$(V${index - 1})`,
  }));

/** A policy that loops over a tenant's ConfigMap, once for each other ConfigMap in the tenant's namespace. */
function mutatingPolicy(): Request[] {
  const admission = '/apis/admissionregistration.k8s.io/v1';
  const resourceRules = [
    { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] },
  ];
  const expression = 'Object{data: object.data.transformMap(key, value, params.metadata.name)}';
  return [
    create(`${admission}/mutatingadmissionpolicies`, 'bench', {
      spec: {
        paramKind: { apiVersion: 'v1', kind: 'ConfigMap' },
        matchConstraints: { resourceRules, objectSelector: { matchLabels: { mutated: 'yes' } } },
        reinvocationPolicy: 'IfNeeded',
        mutations: [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression } }],
      },
    }),
    create(`${admission}/mutatingadmissionpolicybindings`, 'bench', {
      spec: { policyName: 'bench', paramRef: { selector: {}, parameterNotFoundAction: 'Allow' } },
    }),
  ];
}

export const places: Readonly<Record<string, Place>> = {
  decoding: {
    repeated: () => [
      dryRun(configMaps, { data: mapOf(49_000, '') }),
      {
        path: `${configMaps}?dryRun=All`,
        contentType: 'application/yaml',
        body: `data: [${'a,'.repeat(32_000)}]`,
      },
    ],
  },
  validation: {
    repeated: () => [
      { ...job('wide', widestTask()), path: `${jobs}?dryRun=All` },
      job('duration', {}, { scale: { min: 0, max: 1, idleAfter: `${'1'.repeat(2_000_000)}!` } }),
      dryRun('/apis/gantry.dev/v1/~/reservations', {
        spec: { resources: mapOf(20_000, '1', 'example.com/r') },
      }),
    ],
  },
  patches: {
    once: () => {
      const managedFields = times(4000, (index) => ({
        manager: `m${index}`,
        operation: 'Apply',
        apiVersion: 'v1',
        fieldsType: 'FieldsV1',
        fieldsV1: { 'f:data': { [`f:k${index}`]: {} } },
      }));
      return [
        create(configMaps, 'big', { data: mapOf(20_000, '') }),
        patch(`${configMaps}/big`, 'merge-patch+json', { metadata: { managedFields } }),
      ];
    },
    repeated: () => [
      patch(`${configMaps}/big?dryRun=All&fieldManager=other`, 'apply-patch+yaml', {
        apiVersion: 'v1',
        kind: 'ConfigMap',
        data: mapOf(20_000, 'x'),
      }),
      patch(`${configMaps}/big?dryRun=All&fieldManager=other&force=true`, 'apply-patch+yaml', {
        apiVersion: 'v1',
        kind: 'ConfigMap',
        data: { a: '' },
      }),
      patch(
        `${configMaps}/big`,
        'json-patch+json',
        times(10_000, () => ({ op: 'add', path: '/data/!', value: '' })),
      ),
      patch(`${configMaps}/big?dryRun=All`, 'strategic-merge-patch+json', { data: mapOf(20_000, null) }),
    ],
  },
  'custom-resources': {
    installed: widgetDefinition,
    repeated: () => [
      dryRun(widgets, { spec: { texts: [...times(29, () => 'a'.repeat(100_000)), '!'] } }),
      dryRun(widgets, { spec: { duration: `${'11s'.repeat(100)}!` } }),
      dryRun(widgets, { spec: { numbers: times(1000, (index) => index) } }),
      dryRun(widgets, { spec: { search: { text: '', pattern: 'a{1000}'.repeat(3000) } } }),
      dryRun(widgets, { spec: { search: { text: 'ab'.repeat(50_000), pattern: 'a[ab]{1000}\\d' } } }),
    ],
  },
  'mutating-policies': {
    installed: mutatingPolicy,
    once: () => times(200, (index) => create(configMaps, `settings-${index}`, { data: { a: 'b' } })),
    repeated: () =>
      [mapOf(10, ''), mapOf(49_000, '')].map((data) =>
        dryRun(configMaps, { metadata: { name: 'dry', labels: { mutated: 'yes' } }, data }),
      ),
  },
  lists: {
    once: () => times(30, (index) => create(configMaps, `big-${index}`, { data: mapOf(20_000, 'x') })),
    repeated: () => [
      { path: `${configMaps}?labelSelector=a+in+(${times(3000, String).join()})` },
      { path: `${configMaps}?fieldSelector=${'\\'.repeat(15_000)}` },
      { path: `${configMaps}?limit=500` },
    ],
  },
  cron: {
    repeated: () =>
      ['0-59,'.repeat(500_000), '0-59,'.repeat(190)].map((minutes) =>
        dryRun('/apis/gantry.dev/v1/~/cronjobs', {
          spec: {
            schedule: `${minutes}0 * 31 2,4,6 *`,
            jobTemplate: { spec: { type: 'Batch', template: { spec: { containers: [main] } } } },
          },
        }),
      ),
  },
  selectors: {
    once: () => {
      const values = times(60_000, (index) => `v${index}`);
      const nodeAffinity = (terms: number) => ({
        preferredDuringSchedulingIgnoredDuringExecution: times(terms, () => ({
          weight: 1,
          preference: { matchExpressions: absent(900) },
        })),
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: [
            { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values }] },
          ],
        },
      });
      const podAntiAffinity = {
        requiredDuringSchedulingIgnoredDuringExecution: times(32, (index) => ({
          topologyKey: `t${index}`,
          namespaceSelector: {},
          labelSelector: { matchExpressions: absent(30) },
        })),
      };
      return [
        job('too-many', { affinity: { nodeAffinity: nodeAffinity(15) } }),
        job('nodes', { affinity: { nodeAffinity: nodeAffinity(1) } }, { replicas: 20 }),
        job('tasks', { ...nowhere, affinity: { podAntiAffinity } }, { replicas: 100 }),
      ];
    },
  },
  variables: {
    once: () => [
      create(configMaps, 'keys', { data: mapOf(40_000, '') }),
      create(configMaps, 'large', { data: { a: 'x'.repeat(1_000_000) } }),
      job('doubling', { containers: [{ ...main, env: doubling() }] }),
      job('unclosed', { containers: [{ ...main, args: ['$('.repeat(300_000)] }] }),
      job('env-from', {
        containers: [
          {
            ...main,
            envFrom: times(100, (index) => ({ prefix: `P${index}`, configMapRef: { name: 'keys' } })),
          },
        ],
      }),
    ],
  },
  dependencies: {
    once: () =>
      times(150, (index) => {
        const name = (at: number): string => `${'a'.repeat(50)}-${1000 + at}`;
        return job(name(index), nowhere, {
          after: times(10, (step) => ({ job: name(index + 1 + step * 20) })),
        });
      }),
  },
  claims: {
    once: () => {
      const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };
      const volumeClaimTemplates = times(100, (index) => ({ metadata: { name: `v${index}` }, spec }));
      return [
        job('claims', nowhere, { replicas: 100_000, suspend: true, identity: { volumeClaimTemplates } }),
      ];
    },
  },
  'network-policies': {
    once: () => [
      policy('product', { rules: 6, peers: 1000, namedPorts: 1000 }),
      ...times(6, (index) => policy(`groups-${index}`, { rules: 1, peers: 1000 })),
    ],
  },
  services: {
    once: () =>
      times(101, (index) =>
        create(services, `s${index}`, {
          spec: { selector: { app: 'web' }, ports: times(100, (at) => ({ name: `p${at}`, port: 1 + at })) },
        }),
      ),
  },
  ingress: {
    once: () => {
      const annotations = { 'nginx.ingress.kubernetes.io/use-regex': 'true' };
      const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({
        type: 'pkcs8',
        format: 'pem',
      });
      const stringData = { 'tls.key': key, 'tls.crt': '-----BEGIN CERTIFICATE-----'.repeat(30_000) };
      return [
        web,
        create('/api/v1/~/secrets', 'tls', { type: 'kubernetes.io/tls', stringData }),
        create(ingresses, 'tls', {
          spec: {
            ingressClassName: 'gantry',
            defaultBackend: backend,
            tls: times(1000, () => ({ secretName: 'tls' })),
          },
        }),
        ingress('patterns', () => times(100, (index) => `/${index}[a-z]{400}`), { annotations }),
        ingress('bad-paths', (host) => times(1000, (index) => `/${host}//${index}`), { hosts: 5 }),
        ...times(3, (at) => ingress(`paths-${at}`, () => times(800, (index) => `/${index}`), { hosts: 5 })),
      ];
    },
  },
  gateway: {
    once: () => [
      web,
      create(`${gatewayApi}/gateways`, 'wide', {
        spec: {
          gatewayClassName: 'gantry',
          listeners: times(64, (index) => ({ name: `l${index}`, port: 8000 + index, protocol: 'HTTP' })),
        },
      }),
      route('product', { parents: 32, hosts: 1024, matches: 64 }),
      route('listeners', { hosts: 280, matches: 64 }),
      route('fitting', { hosts: 4, matches: 60 }),
      route('grpc', { hosts: 60, kind: 'grpcroutes' }),
    ],
  },
  'workflow-validation': {
    repeated: () => Object.values(worstToValidate).map(({ spec }) => dryRun(workflows, { spec: spec() })),
  },
  'workflow-expressions': {
    once: () =>
      Object.values(worstExpressions).map((source, index) =>
        create(workflows, `w${index}`, { spec: withExpression(source) }),
      ),
  },
  'workflow-steps': {
    once: () => [
      ...Object.values(worstToRun).map((spec, index) => create(workflows, `w${index}`, { spec: spec() })),
      create('/apis/gantry.dev/v1/~/workflowtemplates', 'self', { spec: selfCallingTemplate('self') }),
      create(workflows, 'self', { spec: { template: 'self' } }),
    ],
  },
  'large-tasks': {
    once: () => times(2, (index) => job(`wide-${index}`, widestTask(), { replicas: 100_000 })),
  },
  'many-tasks': { once: () => times(20, (index) => job(`many-${index}`, nowhere, { replicas: 100_000 })) },
};
