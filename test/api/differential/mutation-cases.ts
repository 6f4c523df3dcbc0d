/** Mutating policies, each with a request and with text that the response of kube-apiserver must contain. */
import type { Json } from './servers.ts';

export interface MutationCase {
  name: string;
  mutations: object[];
  /** Further fields of the policy's spec, and of its binding's. */
  policy?: object;
  binding?: object;
  /** Defaults to `configmaps`. */
  resource?: keyof typeof resources;
  /** Replaces fields of the resource's usual object. */
  object?: Json;
  /** A merge patch that follows the creation. The policy then matches only this update. */
  update?: { subresource?: string; body: object };
  /** The path of a mutating webhook with `reinvocationPolicy: IfNeeded`, and of one that follows it. */
  webhooks?: string[];
  shows: string;
  /** Set if a message quotes a CEL or JSON library, so that only its start is the same. */
  hasOwnWords?: true;
}

const podSpec = { containers: [{ name: 'main', image: 'app:1', env: [{ name: 'A', value: '1' }] }] };
const labels = { app: 'web' };

export const resources = {
  configmaps: { apiVersion: 'v1', kind: 'ConfigMap', data: { a: '1' } },
  pods: { apiVersion: 'v1', kind: 'Pod', spec: podSpec },
  deployments: {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: podSpec } },
  },
  widgets: { apiVersion: 'example.com/v1', kind: 'Widget', spec: { parts: [{ id: 'a', size: 1 }] } },
};

const part = {
  type: 'object',
  required: ['id'],
  properties: { id: { type: 'string' }, size: { type: 'integer', default: 7 } },
};
export const widgetSchema = {
  type: 'object',
  properties: {
    spec: {
      type: 'object',
      properties: {
        parts: {
          type: 'array',
          items: part,
          'x-kubernetes-list-type': 'map',
          'x-kubernetes-list-map-keys': ['id'],
        },
        tags: { type: 'array', items: { type: 'string' } },
        ratio: { type: 'number' },
        free: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
      },
    },
  },
};

export const apply = (expression: string) => ({
  patchType: 'ApplyConfiguration',
  applyConfiguration: { expression },
});
export const patch = (expression: string) => ({ patchType: 'JSONPatch', jsonPatch: { expression } });
/** Returns a mutation that sets an entry of a ConfigMap to the value of an expression. */
export const setData = (key: string, value: string) => apply(`Object{data: {"${key}": ${value}}}`);
const operation = (op: string, path: string, value?: string): string =>
  `JSONPatch{op: "${op}", path: "${path}"${value === undefined ? '' : `, value: ${value}`}}`;
const operations = (...all: Parameters<typeof operation>[]) =>
  patch(`[${all.map((one) => operation(...one)).join()}]`);
const inSpec = (fields: string) => apply(`Object{spec: Object.spec{${fields}}}`);
const append = (text: string) => setData('a', `object.data.a + ${text}`);
const addB: Parameters<typeof operation> = ['add', '/data/b', '"2"'];
const failing = setData('x', 'object.data.missing');
const withParams = { paramKind: { apiVersion: 'v1', kind: 'ConfigMap' } };
const paramRef = (ref: object) => ({ paramRef: { parameterNotFoundAction: 'Deny', ...ref } });
const condition = (...expressions: string[]) => ({
  matchConditions: expressions.map((expression, index) => ({ name: `c${index}`, expression })),
});
const again = { reinvocationPolicy: 'IfNeeded' };
const ignore = { failurePolicy: 'Ignore' };
const unchanged = '"data":{"a":"1"}';

const applyCases: MutationCase[] = [
  { name: 'adds an entry to a map', mutations: [setData('b', '"2"')], shows: '"a":"1","b":"2"' },
  {
    name: 'may be empty',
    mutations: [apply('has(object.data.b) ? Object{data: {"c": "3"}} : Object{}')],
    shows: unchanged,
  },
  {
    name: 'takes comments, trailing commas and optional fields',
    mutations: [
      apply(`Object { // a "comment" with Object{
        ?immutable: optional.none(), ?data: optional.of({"b": "Object{c: 1}"}),
        metadata: Object . metadata{labels: Object.metadata.labels{constructor: "x"}, finalizers: ["example.com/a"],},
      }`),
    ],
    shows: '"b":"Object{c: 1}"',
  },
  {
    name: 'merges containers and their variables by name',
    resource: 'pods',
    mutations: [
      inSpec(`containers: object.spec.containers.map(c, Object.spec.containers{
        name: c.name, env: [Object.spec.containers.env{name: "B", value: c.image}]})`),
    ],
    shows: '{"name":"B","value":"app:1"}',
  },
  {
    name: 'adds a container, which gets defaults that the next mutation sees',
    resource: 'pods',
    mutations: [
      inSpec(`containers: [Object.spec.containers{name: "proxy", image: "proxy:1",
        ports: [Object.spec.containers.ports{containerPort: 80}],
        resources: Object.spec.containers.resources{limits: {"cpu": "0.5"}}}]`),
      apply(`Object{metadata: Object.metadata{annotations: {"seen": object.spec.containers.map(c,
        c.name + c.imagePullPolicy + c.?ports[0].protocol.orValue("") + c.resources.?requests.cpu.orValue("")).join()}}}`),
    ],
    shows: 'proxyIfNotPresentTCP500m',
  },
  {
    name: 'may mount a volume that a later mutation adds',
    resource: 'pods',
    mutations: [
      inSpec(`containers: [Object.spec.containers{name: "main",
        volumeMounts: [Object.spec.containers.volumeMounts{name: "tmp", mountPath: "/tmp"}]}]`),
      inSpec('volumes: [Object.spec.volumes{name: "tmp"}]'),
    ],
    shows: '{"name":"tmp","emptyDir":{}}',
  },
  {
    name: 'sets false, zero and a 64-bit integer',
    resource: 'deployments',
    mutations: [
      inSpec(`replicas: 0, paused: false, template: Object.spec.template{spec: Object.spec.template.spec{
        automountServiceAccountToken: false, terminationGracePeriodSeconds: 9007199254740993}}`),
    ],
    shows: '"automountServiceAccountToken":false',
  },
  {
    name: 'refuses an atomic list',
    resource: 'pods',
    mutations: [inSpec('containers: [Object.spec.containers{name: "main", args: ["a"]}]')],
    shows: 'may not mutate atomic arrays, maps or structs: .spec.containers[0].args',
  },
  {
    name: 'refuses an atomic map',
    resource: 'pods',
    mutations: [inSpec('nodeSelector: {"a": "b"}')],
    shows: ': .spec.nodeSelector',
  },
  {
    name: 'refuses an atomic struct',
    resource: 'deployments',
    mutations: [inSpec('selector: Object.spec.selector{}')],
    shows: ': .spec.selector',
  },
  {
    name: 'refuses an unknown field',
    mutations: [apply('Object{unheard: 1}')],
    shows: '.unheard: field not declared in schema',
  },
  {
    name: 'refuses a value of the wrong type',
    resource: 'deployments',
    mutations: [inSpec('replicas: "2"')],
    shows: '.spec.replicas: expected',
    hasOwnWords: true,
  },
  {
    name: 'cannot remove a field with null',
    resource: 'pods',
    mutations: [inSpec('hostname: null')],
    shows: '.spec.hostname: ',
    hasOwnWords: true,
  },
  {
    name: 'refuses a type name that differs from its field',
    mutations: [apply('Object{metadata: Object.meta{}}')],
    shows: 'unexpected type name',
  },
  {
    name: 'fails validation if a list item lacks its key',
    resource: 'pods',
    mutations: [inSpec('containers: [Object.spec.containers{image: "a"}]')],
    shows: 'spec.containers[1].name: Required value',
  },
  {
    name: 'refuses a repeated key',
    resource: 'pods',
    mutations: [inSpec('containers: ["a", "a"].map(n, Object.spec.containers{name: n})')],
    shows: 'duplicate entries',
  },
  {
    name: 'is validated afterwards',
    resource: 'deployments',
    mutations: [inSpec('replicas: -1')],
    shows: '"code":422',
    hasOwnWords: true,
  },
  {
    name: 'merges into a custom resource',
    resource: 'widgets',
    mutations: [
      inSpec('ratio: 0.5, parts: [Object.spec.parts{id: "b"}], free: Object.spec.free{any: [1, 2]}'),
    ],
    shows: '{"id":"b","size":7}',
  },
  {
    name: "refuses a custom resource's atomic list",
    resource: 'widgets',
    mutations: [inSpec('tags: ["a"]')],
    shows: ': .spec.tags',
  },
];

const patchCases: MutationCase[] = [
  {
    name: 'adds, copies, moves, replaces and removes',
    mutations: [
      patch(`[${operation(...addB)}, JSONPatch{op: "copy", from: "/data/b", path: "/data/c"},
        JSONPatch{op: "move", from: "/data/c", path: "/data/d"}, ${operation('replace', '/data/b', '"3"')},
        ${operation('remove', '/data/a')}]`),
    ],
    shows: '"data":{"b":"3","d":"2"}',
  },
  {
    name: 'escapes a key',
    mutations: [
      patch(
        '[JSONPatch{op: "add", path: "/metadata/labels/" + jsonpatch.escapeKey("example.com/a"), value: jsonpatch.escapeKey("b")}, JSONPatch{op: "add", path: "/data/b", value: jsonpatch.escapeKey("~/")}]',
      ),
    ],
    shows: '"b":"~0~1"',
  },
  {
    name: 'applies if its test holds',
    mutations: [operations(['test', '/data/a', '"1"'], addB)],
    shows: '"b":"2"',
  },
  {
    name: 'changes nothing if its test fails',
    mutations: [operations(addB, ['test', '/data/a', '"9"'])],
    shows: unchanged,
  },
  {
    name: 'changes nothing if a tested field is missing',
    mutations: [operations(['test', '/data/z', '"1"'], addB)],
    shows: unchanged,
  },
  {
    name: 'does not take a missing field for null',
    mutations: [operations(['test', '/data/z', 'null'], addB)],
    shows: unchanged,
  },
  {
    name: 'fails if it tests below a missing field',
    mutations: [operations(['test', '/binaryData/z', '"1"'])],
    shows: 'JSON Patch: ',
    hasOwnWords: true,
  },
  {
    name: 'fails if it removes a missing field',
    mutations: [operations(['remove', '/data/z'])],
    shows: 'JSON Patch: ',
    hasOwnWords: true,
  },
  {
    name: 'fails for an unknown operation',
    mutations: [operations(['merge', '/data/a', '"1"'])],
    shows: 'denied request',
    hasOwnWords: true,
  },
  {
    name: 'joins lists of operations',
    mutations: [
      patch(`(has(object.binaryData) ? [] : [${operation('add', '/binaryData', '{}')}]) +
        ["x", "y"].map(key, JSONPatch{op: "add", path: "/binaryData/" + key, value: bytes(key)}) +
        (has(object.data) ? [] : [${operation(...addB)}])`),
    ],
    shows: '"y":"eQ=="',
  },
  {
    name: 'does not find the empty list that the previous mutation has added',
    resource: 'pods',
    mutations: [
      operations(['add', '/spec/initContainers', '[]']),
      operations(['add', '/spec/initContainers/-', '{"name": "proxy", "image": "proxy"}']),
    ],
    shows: 'denied request',
    hasOwnWords: true,
  },
  {
    name: 'appends to the lists that every new Pod has',
    resource: 'pods',
    mutations: [
      operations(
        ['add', '/spec/tolerations/-', 'Object.spec.tolerations{key: "spot", operator: "Exists"}'],
        ['add', '/spec/volumes/-', '{"name": dyn("tmp"), "emptyDir": dyn({})}'],
        ['add', '/spec/containers/0/volumeMounts/-', '{"name": "tmp", "mountPath": "/tmp"}'],
        ['add', '/spec/securityContext/runAsUser', '1000'],
        ['add', '/spec/containers/0/args', '["a"]'],
      ),
    ],
    shows: '"key":"spot"',
  },
  {
    name: "joins a list of the object with the policy's items",
    resource: 'pods',
    mutations: [
      operations([
        'add',
        '/spec/containers/0/env',
        'object.spec.containers[0].env + [{"name": "B", "value": "2"}]',
      ]),
      operations([
        'add',
        '/spec/tolerations',
        'object.spec.tolerations + [{"key": "spot", "operator": "Exists"}]',
      ]),
    ],
    shows: '"key":"spot"',
  },
  {
    name: 'may not add an unknown field',
    mutations: [operations(['add', '/unheard', '1'])],
    policy: ignore,
    shows: '"code":500',
    hasOwnWords: true,
  },
  {
    name: 'may not set a wrong type',
    mutations: [operations(['add', '/data/b', '1'])],
    shows: '"code":500',
    hasOwnWords: true,
  },
  {
    name: 'changes a custom resource, which is then pruned and defaulted',
    resource: 'widgets',
    mutations: [
      operations(['add', '/spec/parts/0', '{"id": "z", "unheard": "x"}'], ['add', '/spec/tags', '["a"]']),
    ],
    shows: '{"id":"z","size":7}',
  },
];

const policyCases: MutationCase[] = [
  {
    name: 'evaluates its variables again for each mutation',
    policy: {
      variables: [
        { name: 'first', expression: 'object.data.a' },
        { name: 'broken', expression: 'object.data.missing' },
        { name: 'twice', expression: 'variables.first + variables.first' },
      ],
    },
    mutations: [setData('a', 'variables.twice'), setData('a', 'variables.twice')],
    shows: '"a":"1111"',
  },
  {
    name: 'reads the request, the namespace and permissions',
    mutations: [
      setData(
        'b',
        `[request.operation, string(request.dryRun), request.resource.resource, string(oldObject == null),
        namespaceObject.metadata.labels.team, string(authorizer.requestResource.check("delete").allowed()),
        string(authorizer.serviceAccount("default", "a").group("").resource("pods").check("get").allowed())].join(" ")`,
      ),
    ],
    shows: 'CREATE false configmaps true red true false',
  },
  {
    name: 'is skipped if a condition is false',
    policy: condition('object.missing == 1', 'false'),
    mutations: [failing],
    shows: unchanged,
  },
  {
    name: 'fails if a condition does',
    policy: condition('true', 'object.missing == 1'),
    mutations: [append('"x"')],
    shows: 'resulted in error',
    hasOwnWords: true,
  },
  {
    name: 'ignores a failed condition',
    policy: { ...condition('object.missing == 1'), ...ignore },
    mutations: [append('"x"')],
    shows: unchanged,
  },
  {
    name: 'reports each failed mutation',
    mutations: [failing, failing],
    shows: '"reason":"Invalid"',
    hasOwnWords: true,
  },
  {
    name: 'continues after an ignored failure',
    policy: ignore,
    mutations: [append('"x"'), failing, append('"y"')],
    shows: '"a":"1xy"',
  },
  {
    name: 'reads a parameter by name',
    policy: { ...withParams, ...condition('params.data.value != ""') },
    binding: paramRef({ name: 'one' }),
    mutations: [append('params.data.value')],
    shows: '"a":"1one"',
  },
  {
    name: 'runs once for each selected parameter',
    policy: withParams,
    binding: paramRef({ selector: { matchLabels: { parameter: 'yes' } } }),
    mutations: [apply('Object{data: {params.metadata.name: "set"}}')],
    shows: '"one":"set","two":"set"',
  },
  {
    name: 'has null parameters without a paramRef',
    policy: withParams,
    mutations: [append('string(params == null)')],
    shows: '"1true"',
  },
  {
    name: 'denies if its parameter is missing',
    policy: withParams,
    binding: paramRef({ name: 'none' }),
    mutations: [failing],
    shows: 'no params found',
  },
  {
    name: 'may allow a missing parameter',
    policy: withParams,
    binding: paramRef({ name: 'none', parameterNotFoundAction: 'Allow' }),
    mutations: [failing],
    shows: unchanged,
  },
  {
    name: 'may ignore a missing parameter',
    policy: { ...withParams, ...ignore },
    binding: paramRef({ name: 'none' }),
    mutations: [failing],
    shows: unchanged,
  },
  {
    name: 'denies if the kind of its parameters is unknown',
    policy: { paramKind: { apiVersion: 'example.com/v1', kind: 'None' } },
    binding: paramRef({ name: 'one' }),
    mutations: [failing],
    shows: 'failed to configure policy',
  },
  { name: 'runs twice with IfNeeded', policy: again, mutations: [append('"p"')], shows: '"a":"1pp"' },
  { name: 'runs before webhooks', mutations: [append('"p"')], webhooks: ['x'], shows: '"a":"1px"' },
  {
    name: 'runs again after a webhook, which then runs again too',
    policy: again,
    mutations: [append('"p"')],
    webhooks: ['x'],
    shows: '"a":"1pxpx"',
  },
  {
    name: 'does not run again for webhooks that do',
    mutations: [append('"p"')],
    webhooks: ['x', 'y'],
    shows: '"a":"1pxyxy"',
  },
  {
    name: 'does not start in the second round',
    policy: { ...again, ...condition('object.data.a != "1"') },
    mutations: [append('"p"')],
    webhooks: ['x'],
    shows: '"a":"1x"',
  },
  {
    name: 'names a new object',
    object: { metadata: { generateName: 'main' } },
    mutations: [apply('Object{metadata: Object.metadata{name: "chosen"}}')],
    shows: '"name":"chosen"',
  },
  {
    name: 'sees the old object of an update',
    update: { body: { data: { a: '2' } } },
    mutations: [append('oldObject.data.a')],
    shows: '"a":"21"',
  },
  {
    name: 'cannot change an immutable field',
    resource: 'pods',
    update: { body: { metadata: { annotations: { a: 'b' } } } },
    mutations: [inSpec('hostname: "other"')],
    shows: '"code":422',
    hasOwnWords: true,
  },
  {
    name: 'labels a Pod in an update',
    resource: 'pods',
    update: { body: { metadata: { annotations: { a: 'b' } } } },
    mutations: [apply('Object{metadata: Object.metadata{labels: {"seen": "yes"}}}')],
    shows: '"seen":"yes"',
  },
  {
    name: 'changes only the status in a status update',
    resource: 'deployments',
    update: { subresource: 'status', body: { status: { replicas: 2 } } },
    mutations: [apply('Object{spec: Object.spec{replicas: 9}, status: Object.status{collisionCount: 3}}')],
    shows: '"collisionCount":3',
  },
  {
    name: 'changes a new ephemeral container',
    resource: 'pods',
    update: {
      subresource: 'ephemeralcontainers',
      body: { spec: { ephemeralContainers: [{ name: 'debug', image: 'tools:1' }] } },
    },
    mutations: [operations(['add', '/spec/ephemeralContainers/0/workingDir', '"/debug"'])],
    shows: '"workingDir":"/debug"',
  },
  {
    name: 'changes a Scale',
    resource: 'deployments',
    update: { subresource: 'scale', body: { spec: { replicas: 50 } } },
    mutations: [operations(['replace', '/spec/replicas', 'object.spec.replicas / 10'])],
    shows: '"replicas":5}',
  },
];

const titled = (title: string, cases: MutationCase[]): MutationCase[] =>
  cases.map((each) => ({ ...each, name: `${title} ${each.name}` }));

export const mutationCases: MutationCase[] = [
  ...titled('an apply configuration', applyCases),
  ...titled('a JSON patch', patchCases),
  ...titled('a policy', policyCases),
];

/** Changes that make a policy invalid. `true` marks those whose message quotes the CEL library. */
export const invalidPolicies: [name: string, spec: object, hasOwnWords?: true][] = [
  ['no mutations', { mutations: [] }],
  ['no reinvocationPolicy', { reinvocationPolicy: undefined }],
  ['an unknown reinvocationPolicy', { reinvocationPolicy: 'Always' }],
  ['no patchType', { mutations: [{}] }],
  ['an unknown patchType', { mutations: [{ patchType: 'Merge' }] }],
  ['no patch', { mutations: [{ patchType: 'JSONPatch' }] }],
  ['both patches', { mutations: [{ ...operations(addB), ...apply('Object{}') }] }],
  ['an empty expression', { mutations: [apply(' ')] }],
  ['a string for an Object', { mutations: [apply('"a"')] }],
  ['an Object for a list of operations', { mutations: [patch('Object{}')] }],
  ['one operation for a list of them', { mutations: [patch(operation(...addB))] }],
  ['a nested object for an Object', { mutations: [apply('Object.spec{}')] }],
  ['a map for an Object', { mutations: [apply('{"data": "a"}')] }, true],
  ['an unknown type', { mutations: [apply('Object{spec: Spec{}}')] }, true],
  ['a quoted field name', { mutations: [apply('Object{"data": {}}')] }, true],
  ['an unclosed initializer', { mutations: [apply('Object{data: {}')] }, true],
  ['a number for a path', { mutations: [patch('[JSONPatch{op: "remove", path: 1}]')] }, true],
  ['an unknown variable', { mutations: [setData('a', 'variables.none')] }, true],
  ['parameters without a paramKind', { mutations: [setData('a', 'params.data.a')] }, true],
  ['an initializer in a variable', { variables: [{ name: 'v', expression: 'Object{}' }] }, true],
  [
    'a variable in a condition',
    { variables: [{ name: 'v', expression: 'true' }], ...condition('variables.v') },
    true,
  ],
  [
    'the operation DELETE',
    {
      matchConstraints: {
        resourceRules: [
          { apiGroups: [''], apiVersions: ['v1'], resources: ['pods'], operations: ['DELETE'] },
        ],
      },
    },
  ],
];
