/**
 * Conversion webhooks, with a custom kind that has `length` in v1 (the initial storage version) and `size` in
 * v2.
 */
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { storeKey } from '../../../../api/server/objects/keys.ts';
import { eventually } from '../../../kit/eventually.ts';
import { type HookServer, patches, respondsWith, startHookServer } from '../admission/reviews/hook-server.ts';
import { admin, TestServer, take } from '../test-server.ts';

const group = 'conv.example.com';
const things = (version: string) => `/apis/${group}/${version}/namespaces/default/things`;
const definitions = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';

type Json = ReturnType<typeof JSON.parse>;
/** A hook with which tests corrupt the response of the webhook before it is sent. */
let spoil: (response: Json) => void = () => {};

function converted(object: Json, apiVersion: string): Json {
  const { size, length = size } = object.spec ?? {};
  return { ...object, apiVersion, spec: apiVersion.endsWith('/v1') ? { length } : { size: length } };
}

const schemaWith = (field: string) => ({
  openAPIV3Schema: {
    type: 'object',
    properties: { spec: { type: 'object', properties: { [field]: { type: 'integer', maximum: 100 } } } },
  },
});
const definition = (conversion: object) => ({
  metadata: { name: `things.${group}` },
  spec: {
    group,
    scope: 'Namespaced',
    names: { plural: 'things', kind: 'Thing' },
    conversion,
    versions: [
      { name: 'v1', served: true, storage: true, schema: schemaWith('length') },
      { name: 'v2', served: true, storage: false, schema: schemaWith('size') },
    ],
  },
});

let server: TestServer;
let hooks: HookServer;
beforeAll(async () => {
  server = await TestServer.start();
  hooks = await startHookServer({
    deny: respondsWith({ allowed: false, status: { message: 'no things' } }),
    lengthen: patches({ op: 'replace', path: '/spec/length', value: 9 }),
    convert({ apiVersion, kind, request }, answer) {
      const convertedObjects = request.objects.map((each: Json) =>
        converted(each, request.desiredAPIVersion),
      );
      const response = { uid: request.uid, convertedObjects, result: { status: 'Success' } };
      spoil(response);
      answer.end(JSON.stringify({ apiVersion, kind, response }));
    },
  });
  const clientConfig = { url: `${hooks.url}/convert`, caBundle: hooks.caBundle };
  const webhook = { clientConfig, conversionReviewVersions: ['v1'] };
  const { status, body } = await server.post(definitions, definition({ strategy: 'Webhook', webhook }));
  expect(status, JSON.stringify(body)).toBe(201);
  await eventually('the kind is served', async () => (await server.get(things('v2'))).status === 200);
});
afterAll(async () => {
  await server.close();
  await hooks.close();
});
beforeEach(() => {
  spoil = () => {};
});

let made = 0;
async function create(size: number): Promise<string> {
  const name = `t${made++}`;
  const { status, body } = await server.post(things('v2'), { metadata: { name }, spec: { size } });
  expect({ status, apiVersion: body.apiVersion, spec: body.spec }).toEqual({
    status: 201,
    apiVersion: `${group}/v2`,
    spec: { size },
  });
  return name;
}

describe('an object in a version that a webhook converts', () => {
  it('is stored in the storage version and readable in both', async () => {
    const name = await create(3);
    expect((await server.get(`${things('v1')}/${name}`)).body.spec).toEqual({ length: 3 });
    const { body } = await server.get(`${things('v2')}/${name}`);
    expect(body).toMatchObject({ apiVersion: `${group}/v2`, spec: { size: 3 } });
    const list = (await server.get(things('v2'))).body;
    expect(list).toMatchObject({ kind: 'ThingList', apiVersion: `${group}/v2` });
    expect(list.items.map(({ spec }: Json) => spec)).toEqual([{ size: 3 }]);
    const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
    expect((await server.get(things('v2'), { headers: { accept } })).body.rows[0].cells[0]).toBe(name);
  });

  it('can be updated with the fields of its own version', async () => {
    const url = `${things('v2')}/${await create(3)}`;
    expect((await server.mergePatch(url, { spec: { size: 4 } })).body.spec).toEqual({ size: 4 });
    const { body } = await server.get(url);
    expect((await server.put(url, { ...body, spec: { size: 5 } })).body.spec).toEqual({ size: 5 });
    expect((await server.put(url, { ...body, spec: { size: 6 } })).status).toBe(409);
    expect((await server.get(url.replace('/v2/', '/v1/'))).body.spec).toEqual({ length: 5 });
    expect((await server.delete(url)).body).toMatchObject({ kind: 'Status', status: 'Success' });
  });

  it('is validated in the version of the request', async () => {
    const { status, body } = await server.post(things('v2'), {
      metadata: { name: 'big' },
      spec: { size: 101 },
    });
    expect({ status, message: body.message }).toEqual({
      status: 422,
      message: expect.stringContaining('spec.size'),
    });
  });

  it('is converted in watch events', async () => {
    const abort = new AbortController();
    const { body } = await server.get(things('v2'));
    const url = `${things('v2')}?watch=true&resourceVersion=${body.metadata.resourceVersion}`;
    const events = take(server.watch(url, { signal: abort.signal }), 1);
    await create(7);
    expect(await events).toMatchObject([
      { type: 'ADDED', object: { apiVersion: `${group}/v2`, spec: { size: 7 } } },
    ]);
    abort.abort();
  });
});

const failed = 'conversion webhook for conv.example.com/v1, Kind=Thing ';
it.each<[string, (response: Json) => void]>([
  ['failed: cannot', (response) => void (response.result = { status: 'Failure', message: 'cannot' })],
  [
    "failed: response.result.status was 'Failure', not 'Success'",
    (response) => void (response.result.status = 'Failure'),
  ],
  ['failed: expected response.uid=', (response) => void (response.uid = 'x')],
  ['returned 0 objects, expected 1', (response) => void (response.convertedObjects = [])],
  [
    'returned invalid object at index 0: invalid groupVersion (expected conv.example.com/v2, received v9)',
    ({ convertedObjects }) => void (convertedObjects[0].apiVersion = 'v9'),
  ],
  [
    'returned invalid object: must have the same name: ',
    ({ convertedObjects }) => void (convertedObjects[0].metadata.name = 'other'),
  ],
])('a conversion failure has the same message as in Kubernetes: %s', async (message, spoiled) => {
  const name = await create(1);
  spoil = spoiled;
  const { status, body } = await server.get(`${things('v2')}/${name}`);
  expect({ status, message: body.message }).toEqual({
    status: 500,
    message: expect.stringContaining(failed + message),
  });
  expect((await server.get(`${things('v1')}/${name}`)).status).toBe(200);
});

describe('a changed storage version', () => {
  let kinds = 0;

  /** Creates a new kind with one object `a` stored in v1, then changes the storage version to v2. */
  async function upgraded(strategy: 'Webhook' | 'None' = 'Webhook') {
    const plural = `widget${kinds++}s`;
    const clientConfig = { url: `${hooks.url}/convert`, caBundle: hooks.caBundle };
    const webhook = { clientConfig, conversionReviewVersions: ['v1'] };
    const draft: Json = definition(strategy === 'Webhook' ? { strategy, webhook } : { strategy });
    const kind = `Widget${kinds}`;
    Object.assign(draft.spec, { names: { plural, kind } });
    draft.spec.versions[1].selectableFields = [{ jsonPath: '.spec.size' }];
    await server.post(definitions, { ...draft, metadata: { name: `${plural}.${group}` } });
    const [v1, v2] = ['v1', 'v2'].map((version) => things(version).replace('things', plural)) as [
      string,
      string,
    ];
    await eventually('the kind is served', async () => (await server.get(v1)).status === 200);
    await server.post(v1, { metadata: { name: 'a' }, spec: { length: 3 } });
    const url = `${definitions}/${plural}.${group}`;
    const versions = draft.spec.versions.map((each: Json) => ({ ...each, storage: !each.storage }));
    const changed = await change(url, { spec: { versions } });
    const stored = async (name = 'a'): Promise<Json> => {
      const { kv } = await server.store.get(storeKey({ group, plural }, `default/${name}`));
      return JSON.parse(String(kv?.value));
    };
    return { v1, v2, url, kind, versions, changed, stored };
  }

  /** Patches the definition and returns once the server serves the change. */
  async function change(url: string, patch: object) {
    const answer = await server.mergePatch(url, patch);
    await server.get(url);
    return answer;
  }

  it('is added to status.storedVersions in the same write, and rewrites no object', async () => {
    const { changed, stored } = await upgraded();
    expect(changed.body.status.storedVersions).toEqual(['v1', 'v2']);
    expect(changed.headers['warning']).toBeUndefined();
    expect(await stored()).toMatchObject({ apiVersion: `${group}/v1`, spec: { length: 3 } });
  });

  it('leaves old objects readable in every version, next to new ones', async () => {
    const { v1, v2, stored } = await upgraded();
    await server.post(v1, { metadata: { name: 'b' }, spec: { length: 4 } });
    expect(await stored('b')).toMatchObject({ apiVersion: `${group}/v2`, spec: { size: 4 } });
    expect((await server.get(`${v2}/a`)).body.spec).toEqual({ size: 3 });
    expect((await server.get(`${v1}/a`)).body.spec).toEqual({ length: 3 });
    const specs = async (url: string) => (await server.get(url)).body.items.map(({ spec }: Json) => spec);
    expect(await specs(v2)).toEqual([{ size: 3 }, { size: 4 }]);
    expect(await specs(v1)).toEqual([{ length: 3 }, { length: 4 }]);
    expect(await specs(`${v2}?fieldSelector=spec.size=3`)).toEqual([{ size: 3 }]);
    const abort = new AbortController();
    const events = await take(server.watch(`${v2}?watch=true`, { signal: abort.signal }), 2);
    abort.abort();
    expect(events.map(({ object }) => object.spec)).toEqual([{ size: 3 }, { size: 4 }]);
  });

  const labels = { metadata: { name: 'a', labels: { x: 'y' } } };
  const apply = (url: string, body: object) =>
    server.raw('PATCH', `${url}?fieldManager=test`, body, {
      headers: { 'content-type': 'application/apply-patch+yaml' },
    });
  const writes: Record<string, (url: string, type: object) => Promise<{ status: number }>> = {
    patch: (url) => server.mergePatch(url, labels),
    'update without a change': async (url) => server.put(url, (await server.get(url)).body),
    apply: (url, type) => apply(url, { ...type, ...labels }),
  };
  it.each(Object.keys(writes).flatMap((verb) => [[verb, 'v1'] as const, [verb, 'v2'] as const]))(
    'converts an old object on %s in %s',
    async (verb, version) => {
      const { kind, stored, ...urls } = await upgraded();
      const { status } = await writes[verb]!(`${urls[version]}/a`, {
        apiVersion: `${group}/${version}`,
        kind,
      });
      expect(status).toBe(200);
      expect(await stored()).toMatchObject({ apiVersion: `${group}/v2`, spec: { size: 3 } });
    },
  );

  it('lets server-side apply create an object in another version', async () => {
    const { v1, kind, stored } = await upgraded();
    const object = { apiVersion: `${group}/v1`, kind, metadata: { name: 'b' }, spec: { length: 5 } };
    expect((await apply(`${v1}/b`, object)).status).toBe(201);
    expect((await stored('b')).spec).toEqual({ size: 5 });
  });

  it('keeps the fields of an old object that a finalizer holds', async () => {
    const { v2, stored } = await upgraded();
    await server.delete(`${v2}/a?propagationPolicy=Orphan`);
    expect(await stored()).toMatchObject({ metadata: { finalizers: ['orphan'] }, spec: { size: 3 } });
  });

  it('deletes by field selector only what matches after conversion', async () => {
    const { v2 } = await upgraded();
    await server.post(v2, { metadata: { name: 'b' }, spec: { size: 4 } });
    const { body } = await server.delete(`${v2}?fieldSelector=spec.size!=3`);
    expect(body.items.map(({ metadata }: Json) => metadata.name)).toEqual(['b']);
  });

  it('reports an old object that leaves a watch with a field selector, and comes back', async () => {
    const { v2 } = await upgraded();
    const { resourceVersion } = (await server.get(v2)).body.metadata;
    for (const size of [4, 5, 3]) await server.mergePatch(`${v2}/a`, { spec: { size } });
    const abort = new AbortController();
    const url = `${v2}?watch=true&fieldSelector=spec.size=3&resourceVersion=${resourceVersion}`;
    const events = await take(server.watch(url, { signal: abort.signal }), 2);
    abort.abort();
    expect(events.map(({ type, object }) => [type, object.spec.size])).toEqual([
      ['DELETED', 3],
      ['ADDED', 3],
    ]);
  });

  it('converts the history of an object', async () => {
    const { v2 } = await upgraded();
    const past = await server.get(`${v2}/a?at=${Date.now() + 1000}`);
    expect(past.body.spec).toEqual({ size: 3 });
    await server.mergePatch(`${v2}/a`, { spec: { size: 4 } });
    const { items } = (await server.get(`${v2}/a?versions=true`)).body;
    expect(items[0].before).toMatchObject({ apiVersion: `${group}/v2`, spec: { size: 3 } });
  });

  it('writes nothing, and ends a watch with an error, while the webhook fails', async () => {
    const { v2, stored } = await upgraded();
    spoil = (response) => void (response.result.status = 'Failure');
    expect((await server.mergePatch(`${v2}/a`, labels)).status).toBe(500);
    expect(await stored()).toMatchObject({ apiVersion: `${group}/v1`, spec: { length: 3 } });
    expect(await take(server.watch(`${v2}?watch=true`), 1)).toMatchObject([
      { type: 'ERROR', object: { code: 500 } },
    ]);
  });

  it('does not need the webhook to delete the definition', async () => {
    const { url } = await upgraded();
    spoil = (response) => void (response.result.status = 'Failure');
    await server.delete(url);
    await eventually('the definition is gone', async () => (await server.get(url)).status === 404);
  });

  it('need not be served', async () => {
    const { v1, url, versions, stored } = await upgraded();
    await change(url, { spec: { versions: [versions[0], { ...versions[1], served: false }] } });
    expect((await server.mergePatch(`${v1}/a`, labels)).body.spec).toEqual({ length: 3 });
    expect((await stored()).spec).toEqual({ size: 3 });
  });

  it('keeps the old version until status.storedVersions drops it, which warns of unmigrated objects', async () => {
    const { v2, url, versions } = await upgraded();
    const removal = { spec: { versions: [versions[1]] } };
    expect((await change(url, removal)).body.message).toContain('"v1": must appear in spec.versions');
    const record = (storedVersions: string[], query = '') =>
      server.mergePatch(`${url}/status${query}`, { status: { storedVersions } });
    expect((await record(['v1'])).body.message).toContain('must have the storage version v2');
    expect(String((await record(['v2'], '?dryRun=All')).headers['warning'])).toContain(
      'objects are still stored in version v1 (default/a)',
    );
    await server.mergePatch(`${v2}/a`, {});
    expect((await record(['v2'])).headers['warning']).toBeUndefined();
    expect((await change(url, removal)).status).toBe(200);
    expect((await server.get(`${v2}/a`)).body.spec).toEqual({ size: 3 });
  });

  it('warns without a webhook that objects will lose fields, and reverting it restores them', async () => {
    const { v1, url, versions, changed } = await upgraded('None');
    expect(String(changed.headers['warning'])).toContain(
      'are still in use: spec.length; the following objects lose those fields when they are next updated: default/a',
    );
    await change(url, {
      spec: { versions: versions.map((each: Json) => ({ ...each, storage: !each.storage })) },
    });
    expect((await server.get(`${v1}/a`)).body.spec).toEqual({ length: 3 });
  });
});

describe('admission webhooks for a converted kind', () => {
  const configurations = '/apis/admissionregistration.k8s.io/v1';

  async function register(type: 'validating' | 'mutating', path: string, apiVersions: string[]) {
    const url = `${configurations}/${type}webhookconfigurations`;
    const webhook = {
      name: 'things.example.com',
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
      clientConfig: { url: `${hooks.url}/${path}`, caBundle: hooks.caBundle },
      rules: [{ apiGroups: [group], apiVersions, operations: ['CREATE'], resources: ['things'] }],
    };
    await server.post(url, { metadata: { name: 'things' }, webhooks: [webhook] });
    await server.get(`${url}/things`);
    onTestFinished(async () => void (await server.delete(`${url}/things`)));
  }

  /**
   * Sends a request whose `signal` is inherited from its prototype, as in requests from the real listener.
   */
  async function post(url: string, body: object): Promise<{ status: number; message: string }> {
    const request = Object.assign(Object.create({ signal: new AbortController().signal }), {
      method: 'POST',
      url,
      user: admin,
      headers: { 'content-type': 'application/json' },
      body: Buffer.from(JSON.stringify(body)),
    });
    const answer = await server.server.handle(request);
    return { status: answer.status, message: JSON.parse(String(answer.body)).message };
  }

  it.each(['v1', 'v2'])('are called for a request in %s, also inside a transaction', async (version) => {
    await register('validating', 'deny', ['*']);
    const body = { metadata: { name: 'denied' } };
    const denied = { status: 400, message: expect.stringContaining('no things') };
    expect(await post(things(version), body)).toEqual(denied);
    const operations = [{ method: 'POST', path: things(version), body }];
    expect(await post('/apis/gantry.dev/v1/transactions', { operations })).toEqual(denied);
  });

  it('see and change the object in the version that their rules name', async () => {
    await register('mutating', 'lengthen', ['v1']);
    const { body } = await server.post(things('v2'), { metadata: { name: 'longer' }, spec: { size: 1 } });
    expect(body.spec).toEqual({ size: 9 });
    expect(hooks.seen.findLast(({ operation }) => operation)).toMatchObject({
      kind: { version: 'v1' },
      requestKind: { version: 'v2' },
      object: { spec: { length: 1 } },
    });
  });
});
