/** 64-bit integers keep every digit. The tests read and write text, because JSON.parse would round them. */
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { markIntegers, unmarkIntegers } from '../../../../api/meta/exact-integers.ts';
import { storedFormHeader } from '../../../../api/meta/stored-form.ts';
import { parseManifests } from '../../../../operations/apply/manifest.ts';
import { respondsWith, startHookServer } from '../admission/reviews/hook-server.ts';
import { cronTabDefinition, cronTabs, definitions, untilCondition } from '../reconcilers/crontab.ts';
import { admin, configMaps, TestServer } from '../test-server.ts';

const largest = '9223372036854775807';
const odd = '9007199254740993';
const protobuf = 'application/vnd.kubernetes.protobuf';

let server: TestServer;

async function send(method: string, url: string, body: string | Buffer = '', headers = {}) {
  const response = await server.server.handle({
    method,
    url,
    headers: { 'content-type': 'application/json', ...headers },
    body: Buffer.from(body),
    user: admin,
    signal: new AbortController().signal,
  });
  let bytes = response.body;
  // A watch has no end, so this reads only the first chunk of a stream.
  if (!Buffer.isBuffer(bytes))
    for await (const chunk of response.body as AsyncIterable<Buffer>) {
      bytes = chunk;
      break;
    }
  return { status: response.status, bytes: bytes as Buffer, text: String(bytes) };
}

const patch = (url: string, type: string, body: string) =>
  send('PATCH', url, body, { 'content-type': `application/${type}` });
const object = (name: string, spec: string) =>
  `{"apiVersion":"stable.example.com/v1","kind":"CronTab","metadata":{"name":"${name}"},"spec":${spec}}`;

beforeAll(async () => {
  server = await TestServer.start();
  const properties = {
    id: { type: 'integer', format: 'int64', minimum: 0, maximum: 'LARGEST' },
    limit: { type: 'integer', default: 'LARGEST' },
    fixed: { type: 'integer', 'x-kubernetes-validations': [{ rule: 'self == oldSelf' }] },
    text: { type: 'string' },
    free: { 'x-kubernetes-preserve-unknown-fields': true },
  };
  const definition = cronTabDefinition({
    schema: { openAPIV3Schema: { type: 'object', properties: { spec: { type: 'object', properties } } } },
    additionalPrinterColumns: [{ name: 'Id', type: 'integer', jsonPath: '.spec.id' }],
    selectableFields: [{ jsonPath: '.spec.id' }],
    subresources: {},
  });
  const created = await send(
    'POST',
    definitions,
    JSON.stringify(definition).replaceAll('"LARGEST"', largest),
  );
  expect(created.text).toContain(`"default":${largest}`);
  await untilCondition(server, definition.metadata.name, 'Established', 'True');
});
afterAll(() => server.close());

describe('a 64-bit integer in a custom object', () => {
  it('is exact in every form of a response, also as a default', async () => {
    const spec = `{"id":${odd},"free":[-9223372036854775808,1e+30,"${odd}"],"limit":${largest}}`;
    const created = await send('POST', cronTabs, object('forms', spec.replace(`,"limit":${largest}`, '')));
    expect(created.text).toContain(spec);
    for (const url of [
      `${cronTabs}/forms`,
      `${cronTabs}?fieldSelector=spec.id=${odd}`,
      `${cronTabs}?watch=true`,
    ])
      expect((await send('GET', url)).text, url).toContain(spec);
    expect((await send('GET', `${cronTabs}/forms?pretty=true`)).text).toContain(`"id": ${odd},`);
    const read = async (accept: string) => (await send('GET', `${cronTabs}/forms`, '', { accept })).text;
    expect(await read('application/yaml')).toContain(`id: ${odd}\n`);
    expect(await read('application/json;as=Table;v=v1;g=meta.k8s.io')).toContain(`"cells":["forms",${odd}]`);
    expect((await send('GET', '/openapi/v3/apis/stable.example.com/v1')).text).toContain(
      `"default":${largest}`,
    );
  });

  it('changes by one through each kind of write, which counts as a new generation', async () => {
    const url = `${cronTabs}/writes`;
    const id = (last: number) => `922337203685477580${last}`;
    await send('POST', cronTabs, object('writes', `{"id":${id(1)}}`));
    const writes = [
      () => send('PUT', url, object('writes', `{"id":${id(2)}}`)),
      () => patch(url, 'merge-patch+json', `{"spec":{"id":${id(3)}}}`),
      () =>
        patch(
          url,
          'json-patch+json',
          `[{"op":"test","path":"/spec/id","value":${id(3)}},{"op":"add","path":"/spec/id","value":${id(4)}}]`,
        ),
      () =>
        patch(
          `${url}?fieldManager=a&force=true`,
          'apply-patch+yaml',
          `apiVersion: stable.example.com/v1\nkind: CronTab\nspec:\n  id: ${id(5)}\n`,
        ),
      () =>
        send('PUT', url, `metadata: {name: writes}\nspec: {id: ${id(6)}}`, {
          'content-type': 'application/yaml',
        }),
    ];
    for (const [index, write] of writes.entries()) {
      const { text } = await write();
      expect(text).toContain(`"id":${id(index + 2)}`);
      expect(JSON.parse(text).metadata.generation).toBe(index + 2);
    }
  });

  it('is validated as a number, and compared exactly by rules', async () => {
    expect((await send('POST', cronTabs, object('a', `{"id":-${odd}}`))).text).toContain(
      'greater than or equal to 0',
    );
    expect((await send('POST', cronTabs, object('a', `{"text":${odd}}`))).text).toContain('must be a string');
    expect((await send('POST', configMaps, `{"metadata":{"name":"a"},"data":{"a":${odd}}}`)).status).toBe(
      422,
    );
    await send('POST', cronTabs, object('rule', `{"fixed":${largest}}`));
    const changed = await patch(
      `${cronTabs}/rule`,
      'merge-patch+json',
      '{"spec":{"fixed":9223372036854775806}}',
    );
    expect(changed.status).toBe(422);
  });

  it("survives an update by Gantry's client, which has read it as a JavaScript number", async () => {
    const read = JSON.parse((await send('POST', cronTabs, object('sdk', `{"id":${odd}}`))).text);
    const body = JSON.stringify({ ...read, spec: { ...read.spec, text: 'new' } });
    const { text } = await send('PUT', `${cronTabs}/sdk`, body, { [storedFormHeader]: '1' });
    expect(text).toContain(`{"id":${odd},"limit":${largest},"text":"new"}`);
  });

  it('is exact for a mutating webhook, in both directions', async () => {
    const operations = `[{"op":"add","path":"/spec/free","value":${odd}}]`;
    const response = {
      allowed: true,
      patchType: 'JSONPatch',
      patch: Buffer.from(operations).toString('base64'),
    };
    const hooks = await startHookServer({ add: respondsWith(response) });
    const configurations = '/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations';
    try {
      const rule = {
        apiGroups: ['stable.example.com'],
        apiVersions: ['*'],
        resources: ['*'],
        operations: ['CREATE'],
      };
      const clientConfig = { url: `${hooks.url}/add`, caBundle: hooks.caBundle };
      const webhook = { name: 'add.example.com', sideEffects: 'None', admissionReviewVersions: ['v1'] };
      await server.post(configurations, {
        metadata: { name: 'add' },
        webhooks: [{ ...webhook, clientConfig, rules: [rule] }],
      });
      expect((await send('POST', cronTabs, object('hook', `{"id":${odd}}`))).text).toContain(`"free":${odd}`);
      expect(hooks.seen[0].object.spec.id).toBe(Number(odd));
    } finally {
      await server.delete(configurations);
      await hooks.close();
    }
  });
});

it('a built-in kind keeps 64-bit integers through protobuf', async () => {
  const url = '/apis/apps/v1/namespaces/default/controllerrevisions';
  await send('POST', url, `{"metadata":{"name":"a"},"revision":${largest},"data":{"id":${odd}}}`);
  const { bytes } = await send('GET', `${url}/a`, '', { accept: protobuf });
  const { text } = await send('PUT', `${url}/a`, bytes, { 'content-type': protobuf });
  expect(text).toContain(`"revision":${largest}`);
  expect(text).toContain(`"data":{"id":${odd}}`);
});

it('`gantry apply` sends the digits of a manifest', () => {
  const [manifest] = parseManifests(Buffer.from(object('a', `{"id":${odd}}`)), 'a.yaml');
  expect(unmarkIntegers(JSON.stringify(manifest!.object))).toContain(`"id":${odd}`);
});

it('any 64-bit integer keeps its digits, and any text stays text', async () => {
  const texts = fc.oneof(fc.string(), fc.constantFrom(`\\ud800${odd}`, `"\\ud800${odd}"`, odd, `"${odd}`));
  await fc.assert(
    fc.property(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), texts, (integer, text) => {
      const json = `[${integer},${JSON.stringify(text)},0.1234567890123456]`;
      expect(unmarkIntegers(JSON.stringify(JSON.parse(markIntegers(json))))).toBe(json);
    }),
  );
});

it("refuses an integer that does not fit in Kubernetes' type of its field", async () => {
  const leases = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
  const lease = (transitions: number) => ({
    metadata: { name: 'a' },
    spec: { leaseTransitions: transitions },
  });
  expect((await server.post(leases, lease(2 ** 31))).body.details.causes).toMatchObject([
    { field: 'spec.leaseTransitions' },
  ]);
  const hpas = '/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers';
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
  await server.post(hpas, { metadata: { name: 'a' }, spec: { scaleTargetRef, maxReplicas: 2 } });
  const { body } = await server.mergePatch(`${hpas}/a/status`, {
    status: { currentCPUUtilizationPercentage: 2 ** 31 },
  });
  expect(body.message).toContain(
    'status.currentCPUUtilizationPercentage: Invalid value: 2147483648: must fit in 32 bits',
  );
});
