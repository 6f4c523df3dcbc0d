import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { scalarTypes } from '../../../../api/kinds/protobuf/notation.ts';
import { message, type ProtobufField, readMessage } from '../../../../api/meta/protobuf-wire.ts';
import { schema } from '../../../../api/server/protobuf/message-table.ts';
import { decodeProtobuf } from '../../../../api/server/protobuf/protobuf-body.ts';
import { reasonOf } from '../../../reason-of.ts';

function body(apiVersion: string, kind: string, fields: ProtobufField[]): Buffer {
  const typeMeta = message([
    [1, apiVersion],
    [2, kind],
  ]);
  const unknown = message([
    [1, typeMeta],
    [2, message(fields)],
    [3, ''],
    [4, ''],
  ]);
  return Buffer.concat([Buffer.from('k8s\0'), unknown]);
}

const entry = (key: string, value: string): Buffer =>
  message([
    [1, key],
    [2, value],
  ]);

const number = (field: number, value: number): Buffer => Buffer.from([field << 3, value]);

test('every field type in the schema is a scalar or a known message', () => {
  const scalars: readonly string[] = scalarTypes;
  const types = [...schema.values()].flatMap((fields) =>
    [...fields.values()].filter(({ form }) => form !== 'ignored').map(({ type }) => type),
  );
  expect(types.filter((type) => !scalars.includes(type) && !schema.has(type))).toEqual([]);
});

test('the data of a ControllerRevision is decoded as embedded JSON', () => {
  const revision = (data: string): Buffer =>
    body('apps/v1', 'ControllerRevision', [
      [1, message([[1, 'web-1']])],
      [2, message([[1, data]])],
    ]);
  expect(decodeProtobuf(revision('{"spec":{"a":[1]}}'))).toMatchObject({ data: { spec: { a: [1] } } });
  expect(() => decodeProtobuf(revision('{'))).toThrow(/invalid JSON in an embedded field/);
  expect(() => decodeProtobuf(revision(`${'['.repeat(5000)}${']'.repeat(5000)}`))).toThrow(/nested deeper/);
});

describe('the limits apply to the whole body', () => {
  const repeated = (count: number, field: ProtobufField): Buffer =>
    Buffer.concat(Array(count).fill(message([field])));
  const pod = (containers: number, field: ProtobufField): Buffer =>
    body('v1', 'Pod', [[2, repeated(containers, [2, repeated(30_000, field)])]]);

  test('for the items of nested lists', () => {
    expect(decodeProtobuf(pod(6, [4, '']))).toHaveProperty('spec.containers.5.args.length', 30_000);
    expect(() => decodeProtobuf(pod(7, [4, '']))).toThrow('invalid request body: it has more than 200000');
  });

  test('for fields that are skipped', () => {
    expect(() => decodeProtobuf(pod(14, [999, '']))).toThrow('more than 400000 values');
  });

  test('for embedded JSON', () => {
    const managed = message([[7, message([[1, JSON.stringify(Array(90_000).fill(0))]])]]);
    expect(() => decodeProtobuf(body('v1', 'Pod', [[1, repeated(3, [17, managed])]]))).toThrow(
      '200000 values',
    );
  });
});

test('a pod is decoded completely, without the zero values that Go writes for unset fields', () => {
  const limits = message([
    [1, 'cpu'],
    [2, message([[1, '10m']])],
  ]);
  const grpcProbe = Buffer.concat([
    message([[1, message([[4, number(1, 80)]])]]),
    number(2, 0),
    number(4, 5),
  ]);
  const container = Buffer.concat([
    message([
      [1, 'main'],
      [6, Buffer.concat([number(2, 0), number(3, 80)])],
      [8, message([[1, limits]])],
      [10, grpcProbe],
      [15, number(2, 0)],
    ]),
    Buffer.from([0x90, 0x01, 0]),
  ]);
  const volume = message([
    [1, 'v'],
    [2, message([[19, message([[1, message([[1, 'c']])]])]])],
  ]);
  const spec = Buffer.concat([
    message([
      [1, volume],
      [2, container],
    ]),
    number(4, 0),
  ]);
  expect(
    decodeProtobuf(
      body('v1', 'Pod', [
        [2, spec],
        [3, ''],
      ]),
    ),
  ).toEqual({
    apiVersion: 'v1',
    kind: 'Pod',
    spec: {
      volumes: [{ name: 'v', configMap: { name: 'c' } }],
      containers: [
        {
          name: 'main',
          ports: [{ containerPort: 80 }],
          resources: { limits: { cpu: '10m' } },
          livenessProbe: { grpc: { port: 80 }, periodSeconds: 5 },
          securityContext: { privileged: false },
        },
      ],
      terminationGracePeriodSeconds: 0,
    },
    status: {},
  });
});

test('DeleteOptions are decoded in any API group', () => {
  const options = Buffer.concat([number(1, 0), message([[4, 'Orphan']])]);
  const envelope = message([
    [
      1,
      message([
        [1, 'policy/v1'],
        [2, 'DeleteOptions'],
      ]),
    ],
    [2, options],
  ]);
  expect(decodeProtobuf(Buffer.concat([Buffer.from('k8s\0'), envelope]))).toMatchObject({
    gracePeriodSeconds: 0,
    propagationPolicy: 'Orphan',
  });
});

test('the Bindings and Events of a Go scheduler are decoded', () => {
  const about = message([
    [1, 'Pod'],
    [3, 'web'],
  ]);
  expect(decodeProtobuf(body('v1', 'Binding', [[2, message([[3, 'n1']])]]))).toMatchObject({
    kind: 'Binding',
    target: { name: 'n1' },
  });
  const event = body('events.k8s.io/v1', 'Event', [
    [8, about],
    [10, 'assigned'],
  ]);
  expect(decodeProtobuf(event)).toMatchObject({ regarding: { kind: 'Pod', name: 'web' }, note: 'assigned' });
});

test('the renewTime of a Lease keeps its microseconds', () => {
  const renewTime = Buffer.concat([number(1, 60), Buffer.from([2 << 3, 0xc0, 0x84, 0x3d])]);
  const lease = body('coordination.k8s.io/v1', 'Lease', [[2, message([[4, renewTime]])]]);
  expect(decodeProtobuf(lease)).toMatchObject({ spec: { renewTime: '1970-01-01T00:01:00.001000Z' } });
});

test('a Scale is decoded like its JSON, which omits zero replicas', () => {
  const scale = (replicas: number): Buffer => body('autoscaling/v1', 'Scale', [[2, number(1, replicas)]]);
  expect([0, 2].map((replicas) => decodeProtobuf(scale(replicas))['spec'])).toEqual([{}, { replicas: 2 }]);
});

test('a limit of zero is kept, and a port of zero is unset', () => {
  const zero = Buffer.concat([number(1, 0), number(2, 0), message([[3, '']])]);
  const spec = (apiVersion: string, kind: string, fields: ProtobufField[]) =>
    decodeProtobuf(body(apiVersion, kind, [[2, message(fields)]]))['spec'];
  expect(spec('policy/v1', 'PodDisruptionBudget', [[3, zero]])).toEqual({ maxUnavailable: 0 });
  expect(spec('apps/v1', 'Deployment', [[4, message([[2, message([[1, zero]])]])]])).toEqual({
    strategy: { rollingUpdate: { maxUnavailable: 0 } },
  });
  expect(spec('v1', 'Service', [[1, message([[4, zero]])]])).toEqual({ ports: [{}] });
});

test('an empty storageClassName is kept, because it differs from the default class', () => {
  const spec = message([
    [3, ''],
    [5, ''],
  ]);
  expect(decodeProtobuf(body('v1', 'PersistentVolumeClaim', [[2, spec]]))['spec']).toEqual({
    storageClassName: '',
  });
});

test('the extra attributes of a user are decoded as lists', () => {
  const extra = message([
    [1, 'scopes'],
    [
      2,
      message([
        [1, 'a'],
        [1, 'b'],
      ]),
    ],
  ]);
  const review = body('authorization.k8s.io/v1', 'SubjectAccessReview', [[2, message([[5, extra]])]]);
  expect(decodeProtobuf(review)['spec']).toEqual({ extra: { scopes: ['a', 'b'] } });
});

test('a time before 1970 is decoded, and the zero time of Go is treated as unset', () => {
  const seconds = (value: bigint): Buffer => {
    const bytes = [1 << 3];
    for (let rest = BigInt.asUintN(64, value); ; rest >>= 7n) {
      bytes.push(Number(rest & 127n) | (rest > 127n ? 128 : 0));
      if (rest <= 127n) return Buffer.from(bytes);
    }
  };
  const times = message([
    [3, seconds(-62_135_596_800n)],
    [4, seconds(-62_135_596_795n)],
  ]);
  expect(decodeProtobuf(body('coordination.k8s.io/v1', 'Lease', [[2, times]]))).toHaveProperty('spec', {
    renewTime: '0001-01-01T00:00:05.000000Z',
  });
});

describe('a protobuf body', () => {
  test('decodes to the equivalent object, without empty fields', () => {
    const metadata = message([
      [1, 'c'],
      [2, ''],
      [3, 'default'],
      [8, ''],
      [11, entry('app', 'web')],
      [11, entry('empty', '')],
      [14, 'a.b/c'],
      [14, 'a.b/d'],
    ]);
    expect(
      decodeProtobuf(
        body('v1', 'ConfigMap', [
          [1, metadata],
          [2, entry('key', 'värde')],
        ]),
      ),
    ).toEqual({
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: {
        name: 'c',
        namespace: 'default',
        labels: { app: 'web', empty: '' },
        finalizers: ['a.b/c', 'a.b/d'],
      },
      data: { key: 'värde' },
    });
  });

  test('of a secret has its bytes in base64', () => {
    const secret = decodeProtobuf(
      body('v1', 'Secret', [
        [2, entry('key', 'a\0b')],
        [3, 'Opaque'],
      ]),
    );
    expect(secret).toMatchObject({ data: { key: 'YQBi' }, type: 'Opaque' });
  });

  test('decodes numbers, booleans and timestamps', () => {
    const numbers = Buffer.concat([
      Buffer.from([2 << 3, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1]),
      Buffer.from([3 << 3, 1]),
    ]);
    const time = message([[1, message([[8, Buffer.from([1 << 3, 60])]])]]);
    const raw = Buffer.concat([time, numbers]);
    const bytes = Buffer.concat([
      Buffer.from('k8s\0'),
      message([
        [
          1,
          message([
            [1, 'scheduling.k8s.io/v1'],
            [2, 'PriorityClass'],
          ]),
        ],
        [2, raw],
      ]),
    ]);
    expect(decodeProtobuf(bytes)).toMatchObject({
      metadata: { creationTimestamp: '1970-01-01T00:01:00Z' },
      value: -1,
      globalDefault: true,
    });
  });

  test.each<[string, Buffer, string]>([
    ['nothing', Buffer.alloc(0), 'BadRequest'],
    ['JSON', Buffer.from('{}'), 'BadRequest'],
    ['half an envelope', body('v1', 'ConfigMap', [[2, entry('a', 'b')]]).subarray(0, 20), 'BadRequest'],
    ['a kind that is not read', body('apps/v2', 'Deployment', []), 'UnsupportedMediaType'],
    ['a message that is no kind', body('v1', 'PodSpec', []), 'UnsupportedMediaType'],
    ['a field that is not read', body('v1', 'Pod', [[2, message([[99, 'x']])]]), 'BadRequest'],
    ['a kind named like a method', body('', 'constructor', []), 'UnsupportedMediaType'],
    ['__proto__ as key', body('v1', 'ConfigMap', [[2, entry('__proto__', 'x')]]), 'BadRequest'],
    [
      'text that is not UTF-8',
      body('v1', 'ConfigMap', [
        [
          2,
          message([
            [1, 'a'],
            [2, Buffer.from([0xff])],
          ]),
        ],
      ]),
      'BadRequest',
    ],
  ])('with %s is refused', (_name, bytes, reason) => {
    expect(reasonOf(() => decodeProtobuf(bytes)).reason).toBe(reason);
  });

  test('is decoded or rejected cleanly for arbitrary bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (noise) => {
        const bytes = body('v1', 'ConfigMap', []);
        try {
          decodeProtobuf(Buffer.concat([bytes, noise]));
          decodeProtobuf(Buffer.concat([Buffer.from('k8s\0'), noise]));
        } catch (error) {
          expect(['BadRequest', 'UnsupportedMediaType']).toContain((error as { reason: string }).reason);
        }
      }),
    );
  });

  test('round-trips through the writer and the reader', async () => {
    const field = fc.tuple(
      fc.integer({ min: 1, max: 1000 }),
      fc.string().map((text) => Buffer.from(text)),
    );
    await fc.assert(
      fc.property(fc.array(field), (fields) => {
        const read = readMessage(message(fields)).map(({ number, value }) => [number, value]);
        expect(read).toEqual(fields);
      }),
    );
  });
});
