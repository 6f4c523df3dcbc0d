import { describe, expect, test } from 'vitest';
import { namespaceKind } from '../../../api/kinds/access/namespace.ts';
import type { AnyKind } from '../../../api/kinds/define-kind.ts';
import { anyKind } from '../../../api/kinds/define-kind.ts';
import { names } from '../../../api/kinds/names.ts';
import { nodeKind } from '../../../api/kinds/nodes/node.ts';
import { builtinKinds } from '../../../api/kinds/registry.ts';
import { builtinResources } from '../../../api/kinds/resources.ts';
import { effectivePriority } from '../../../api/kinds/scheduling/priority-bands.ts';
import { bandOf, priorityClassKind } from '../../../api/kinds/scheduling/priority-class.ts';
import { configMapKind } from '../../../api/kinds/storage/config-map.ts';
import { secretKind } from '../../../api/kinds/storage/secret.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { compileSchema } from '../../../api/server/schema/schema.ts';

function withDefaults(kind: AnyKind, fields: object): AnyObject {
  const draft = {
    apiVersion: kind.version,
    kind: kind.kind,
    metadata: { name: 'x' },
    ...fields,
  } as AnyObject;
  compileSchema(kind.schema).applyDefaults(draft);
  kind.strategy.applyDefaults?.(draft);
  return draft;
}

const problems = (kind: AnyKind, next: AnyObject, old?: AnyObject): string[] =>
  (kind.strategy.validate?.(next, old) ?? []).map(({ field }) => field);

const [configMap, secret, namespace, node, priorityClass] = [
  anyKind(configMapKind),
  anyKind(secretKind),
  anyKind(namespaceKind),
  anyKind(nodeKind),
  anyKind(priorityClassKind),
] as const;

describe('a namespace', () => {
  test('is created Active, with a name label and the content finalizer', () => {
    expect(withDefaults(namespace, {})).toMatchObject({
      metadata: {
        labels: { 'kubernetes.io/metadata.name': 'x' },
        finalizers: ['gantry.dev/namespace-content'],
      },
      status: { phase: 'Active' },
    });
  });

  test('does not get its finalizer back once it is being deleted', () => {
    const deletionTimestamp = '2026-01-01T00:00:00Z';
    const stored = withDefaults(namespace, {
      metadata: { name: 'x', uid: 'u', deletionTimestamp, finalizers: [] },
    });
    expect(stored.metadata.finalizers).toEqual([]);
  });
});

describe('ConfigMaps and Secrets', () => {
  test("a Secret's stringData is merged into data and not stored", () => {
    const stored = withDefaults(secret, { data: { a: 'QQ==' }, stringData: { b: 'hé', a: 'B' } });
    expect(stored).toMatchObject({ type: 'Opaque', data: { a: 'Qg==', b: 'aMOp' } });
    expect(stored).not.toHaveProperty('stringData');
  });

  test('base64 values may contain line breaks, as in the output of `base64`', () => {
    const lines = { a: 'Q\r\nQ==\n' };
    const stored = [
      withDefaults(secret, { data: { ...lines } }),
      withDefaults(configMap, { binaryData: { ...lines } }),
    ];
    expect(stored).toMatchObject([{ data: { a: 'QQ==' } }, { binaryData: { a: 'QQ==' } }]);
  });

  test.each<[string, AnyKind, object, string[]]>([
    ['a key with a slash', configMap, { data: { 'a/b': '' } }, ['data[a/b]']],
    ['the key ..', configMap, { data: { '..': '' } }, ['data[..]']],
    ['bytes that are not base64', configMap, { binaryData: { a: '%' } }, ['binaryData[a]']],
    ['a secret that is not base64', secret, { data: { a: 'abc' } }, ['data[a]']],
  ])('%s is rejected', (_name, kind, fields, fieldsAtFault) => {
    expect(problems(kind, withDefaults(kind, fields))).toEqual(fieldsAtFault);
  });

  test('an immutable ConfigMap cannot be changed', () => {
    const old = withDefaults(configMap, { data: { a: '1' }, immutable: true });
    expect(problems(configMap, withDefaults(configMap, { data: { a: '2' }, immutable: true }), old)).toEqual([
      'data',
    ]);
    expect(problems(configMap, withDefaults(configMap, { data: { a: '1' } }), old)).toEqual(['immutable']);
    expect(problems(configMap, withDefaults(configMap, { data: { a: '1' }, immutable: true }), old)).toEqual(
      [],
    );
  });

  test("a Secret's type cannot be changed", () => {
    expect(
      problems(secret, withDefaults(secret, { type: 'b' }), withDefaults(secret, { type: 'a' })),
    ).toEqual(['type']);
  });
});

describe('a node', () => {
  const statusCell = (fields: object): unknown =>
    node.columns.find(({ name }) => name === 'Status')?.cell(withDefaults(node, fields), 0);

  test.each<[string, object, string]>([
    ['Unknown', {}, 'Unknown'],
    ['Ready', { status: { conditions: [{ type: 'Ready', status: 'True' }] } }, 'Ready'],
    ['NotReady', { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } }, 'NotReady'],
    ['cordoned', { spec: { unschedulable: true } }, 'Unknown,SchedulingDisabled'],
  ])('is shown as %s', (_name, fields, cell) => {
    expect(statusCell(fields)).toBe(cell);
  });

  test('rejects a taint with an invalid key', () => {
    const tainted = withDefaults(node, { spec: { taints: [{ key: 'a b', effect: 'NoSchedule' }] } });
    expect(problems(node, tainted)).toEqual(['spec.taints[0].key']);
  });
});

describe('priorities', () => {
  test.each([
    [300_000, 'monitoring'],
    [1_000_000_000, 'monitoring'],
    [299_999, 'production'],
    [200_000, 'production'],
    [199_999, 'batch'],
    [100_000, 'batch'],
    [99_999, 'batch'],
    [0, 'batch'],
    [effectivePriority({ priority: 0, priorityClassName: 'best-effort' }), 'best-effort'],
    [-1, 'best-effort'],
  ])('of %d are in the band %s', (priority, band) => {
    expect(bandOf(priority)).toBe(band);
  });

  test('the value of a PriorityClass cannot be changed', () => {
    const old = withDefaults(priorityClass, { value: 1 });
    expect(problems(priorityClass, withDefaults(priorityClass, { value: 2 }), old)).toEqual(['value']);
  });
});

describe('the kind registry', () => {
  test('contains every named kind, and the client has a resource for each stored kind', () => {
    const named = Object.values(names).map(({ kind }) => kind);
    expect(builtinKinds.map(({ kind }) => kind).sort()).toEqual(named.sort());
    const stored = builtinKinds.filter(({ viewOf }) => viewOf === undefined);
    expect(builtinResources.map(({ kind }) => kind).sort()).toEqual(stored.map(({ kind }) => kind).sort());
  });

  test('never uses the same resource name for two different kinds', () => {
    const all = new Set(
      builtinKinds.flatMap(({ kind, plural, singular, shortNames }) =>
        [plural, singular, ...shortNames].map((name) => `${name} ${kind}`),
      ),
    );
    expect(new Set([...all].map((each) => each.split(' ')[0])).size).toBe(all.size);
  });

  test('has a description for every kind and every column', () => {
    for (const kind of builtinKinds) {
      expect(kind.description).toMatch(/\.$/);
      expect(kind.columns.some(({ name }) => name === 'Name')).toBe(true);
      for (const { description } of kind.columns) expect(description).not.toBe('');
    }
  });
});

test('a node may omit nodeInfo fields, because Go clients omit empty values', () => {
  const draft = withDefaults(node, { status: { nodeInfo: { osImage: 'Debian' } } });
  expect(compileSchema(node.schema).validate(draft)).toEqual([]);
});
