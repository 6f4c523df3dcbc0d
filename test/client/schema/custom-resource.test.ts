// @module-tag ci
import { describe, expect, expectTypeOf, it, onTestFinished } from 'vitest';
import {
  type Client,
  type Condition,
  CustomResourceDefinition,
  connect,
  type Draft,
  withCondition,
} from '../../../client/index.ts';
import { customResource, Type } from '../../../client/schema/index.ts';
import { CronTab } from '../../../docs/examples/crontab/crontab.ts';
import { startKubernetes } from '../../api/differential/servers.ts';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { testAuthority } from '../../kit/test-authority.ts';
import { runtimeWorld } from '../runtime-world.ts';
import { invalidFields, validFields, Widget } from './widget.ts';

const names = { group: 'example.com', version: 'v1', kind: 'Thing', plural: 'things' };
const Thing = customResource({ ...names, namespaced: false, schema: Type.Object({ size: Type.Number() }) });

type Wait = (condition: () => Promise<boolean>) => Promise<unknown>;

async function expectDefinitionsToWork(client: Client, wait: Wait): Promise<void> {
  for (const kind of [Widget, CronTab, Thing]) {
    await client.create(CustomResourceDefinition, kind.definition, { fieldValidation: 'Strict' });
    const { apiVersion, plural } = kind;
    await wait(() => client.raw(`/apis/${apiVersion}/${plural}`).then(Boolean, () => false));
  }
  const create = (fields: object, dryRun = true) => {
    const draft: Draft<Widget> = {
      metadata: { namespace: 'default', name: 'a' },
      spec: { colour: 'red', ...fields },
    };
    return client.create(Widget, draft, { dryRun });
  };
  for (const fields of validFields)
    expect((await create(fields)).spec).toEqual({ colour: 'red', replicas: 1, ...fields });
  for (const fields of invalidFields)
    await expect(create(fields), JSON.stringify(fields)).rejects.toMatchObject({ reason: 'Invalid' });

  const widget = await create({ closed: { id: 'a', more: 1 } }, false);
  expect(widget.spec.closed).toEqual({ id: 'a' });
  const conditions = withCondition(
    [],
    { type: 'Ready', status: 'True', reason: 'Built', observedGeneration: 1 },
    0,
  );
  expect((await client.updateStatus(Widget, { ...widget, status: { conditions } })).status).toEqual({
    conditions,
  });
  expect((await client.list(Widget, { fieldSelector: 'spec.colour=red' })).items).toHaveLength(1);
  expect(
    (await client.create(Thing, { metadata: { name: 'a' }, size: 1.5 })).metadata.namespace,
  ).toBeUndefined();
}

it('Gantry accepts the generated definitions, and enforces their schemas', async () => {
  const { client, until } = await runtimeWorld();
  await expectDefinitionsToWork(client, until);
});

describe('kube-apiserver', needs(program('kube-apiserver'), program('etcd')), () => {
  it('accepts the generated definitions, and enforces their schemas', async () => {
    const keys = await testAuthority();
    const server = await startKubernetes(keys);
    onTestFinished(() => server.stop());
    const client = connect({
      server: `https://127.0.0.1:${server.port}`,
      ca: keys.authority.certPem,
      clientCertificate: keys.admin.certPem,
      clientKey: keys.admin.keyPem,
      namespace: 'default',
    });
    onTestFinished(() => client.close());
    await expectDefinitionsToWork(client, (condition) => eventually('the kind is served', condition));
  });
});

it('the schema gives the type of the objects', () => {
  expectTypeOf<CronTab['spec']>().toEqualTypeOf<{ cronSpec: string; image: string; replicas: number }>();
  expectTypeOf<Widget['spec']['words']>().toEqualTypeOf<'a' | 'b' | undefined>();
  expectTypeOf<Widget['spec']['nullable']>().toEqualTypeOf<string | null | undefined>();
  expectTypeOf<NonNullable<Widget['status']>['conditions']>().toEqualTypeOf<Condition[]>();
  // @ts-expect-error: the field is misspelt.
  expectTypeOf<Draft<CronTab>>({ metadata: {}, spec: { imag: 'busybox' } });
});

it('the names of the definition and of the descriptor agree', () => {
  const all = {
    kind: 'Widget',
    plural: 'widgets',
    singular: 'widget',
    shortNames: ['wd'],
    categories: ['toys'],
  };
  expect(Widget).toMatchObject({ ...all, apiVersion: 'example.com/v1', namespaced: true });
  expect(Widget.definition.spec.names).toEqual(all);
  expect(Thing.definition.spec.versions[0]).not.toHaveProperty('subresources');
});

it('a field with a default may be omitted, and the given schema is not changed', () => {
  const schema = Type.Object({ size: Type.Integer({ default: 1, exclusiveMinimum: 0 }) });
  const before = JSON.stringify(schema);
  expect(customResource({ ...names, schema }).definition.spec.versions[0]?.schema.openAPIV3Schema).toEqual({
    type: 'object',
    properties: { size: { type: 'integer', default: 1, minimum: 0, exclusiveMinimum: true } },
  });
  expect(JSON.stringify(schema)).toBe(before);
});

const one = Type.Object({ a: Type.String() });
const refined = Type.Refine(Type.String(), (text) => text !== '');

it.each([
  [': a union may only combine', Type.Union([one, Type.Object({ b: Type.String() })])],
  [': a union may only combine', Type.Union([Type.Literal('auto'), Type.Integer()])],
  [': the values ["a",1] must have one type', Type.Enum(['a', 1])],
  [': a field with fixed values cannot be null', Type.Union([Type.Enum(['a']), Type.Null()])],
  [': an intersection has no single type', Type.Intersect([one, one])],
  [': a schema cannot refer to another one', Type.Ref('Other')],
  [': the keys of a Type.Record() must be Type.String()', Type.Record(Type.Integer(), one)],
  [': all items of a list must have one type', Type.Tuple([Type.String(), Type.Integer()])],
  [': uniqueItems applies only to a plain list of scalars', Type.Array(one, { uniqueItems: true })],
  [': the pattern /a/i may not have flags', Type.String({ pattern: /a/i })],
  [': the API server cannot run Type.Refine()', Type.Optional(refined)],
  [': the API server cannot run Type.Refine()', Type.Union([refined, Type.Null()])],
  ['.items.type: Unsupported value: "bigint"', Type.Array(Type.BigInt())],
  ['.pattern: ', Type.String({ pattern: '(?=a)' })],
  ['.maxLenght: unknown or unsupported keyword', Type.String({ maxLenght: 1 })],
  ['.default: must be of type integer', Type.Integer({ default: 'one' })],
])('what a definition cannot express is refused by its path%s', (message, field) => {
  expect(() => customResource({ ...names, schema: Type.Object({ field }) })).toThrow(
    `Thing.properties[field]${message}`,
  );
});

it('a required status is refused, because no object could be created', () => {
  expect(() => customResource({ ...names, schema: Type.Object({ status: one }) })).toThrow('Type.Optional()');
});

it('a record from an earlier version of TypeBox becomes a map', () => {
  const field = Type.Unsafe({ type: 'object', patternProperties: { '^.*$': Type.String() } });
  const { definition } = customResource({ ...names, schema: Type.Object({ field }) });
  expect(definition.spec.versions[0]?.schema.openAPIV3Schema.properties).toEqual({
    field: { type: 'object', additionalProperties: { type: 'string' } },
  });
});
