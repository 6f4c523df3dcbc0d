import { describe, expect, test } from 'vitest';
import { type Task, taskKind } from '../../../../api/kinds/tasks/task.ts';
import type { AnyObject } from '../../../../api/meta/object-meta.ts';
import { compileSchema } from '../../../../api/server/schema/schema.ts';

const schema = compileSchema(taskKind.schema);

function causesOf(container: object, volumes: object[] = [{ name: 'data', emptyDir: {} }]): string[] {
  const draft = {
    apiVersion: 'gantry.dev/v1',
    kind: 'Task',
    metadata: { name: 't', namespace: 'default' },
    spec: { containers: [{ name: 'main', image: 'busybox', ...container }], volumes },
  };
  schema.applyDefaults(draft as unknown as AnyObject);
  const causes = taskKind.strategy.validate?.(draft as unknown as Task, undefined) ?? [];
  return causes.map(({ field }) => field ?? '');
}
const mount = (changes: object) => ({ volumeMounts: [{ name: 'data', mountPath: '/data', ...changes }] });

describe('volumes', () => {
  test('of every type are accepted', () => {
    const volumes = [
      { name: 'data', emptyDir: { medium: 'Memory', sizeLimit: '1Mi' } },
      { name: 'host', hostPath: { path: '/srv', type: 'Directory' } },
      { name: 'root', hostPath: { path: '/' } },
      { name: 'config', configMap: { name: 'c', items: [{ key: 'a', path: 'b/c' }] } },
      { name: 'secret', secret: { secretName: 's', defaultMode: 0o400 } },
    ];
    expect(causesOf(mount({ subPath: 'a/b', readOnly: true }), volumes)).toEqual([]);
  });

  test.each([
    ['no source', { name: 'data' }, 'spec.volumes[0]'],
    ['two sources', { name: 'data', emptyDir: {}, hostPath: { path: '/a' } }, 'spec.volumes[0].hostPath'],
    ['an invalid name', { name: 'A/b', emptyDir: {} }, 'spec.volumes[0].name'],
    [
      'a negative size limit',
      { name: 'data', emptyDir: { sizeLimit: '-1' } },
      'spec.volumes[0].emptyDir.sizeLimit',
    ],
    ['a relative host path', { name: 'data', hostPath: { path: 'a' } }, 'spec.volumes[0].hostPath.path'],
    ['a host path upwards', { name: 'data', hostPath: { path: '/a/../b' } }, 'spec.volumes[0].hostPath.path'],
    [
      'a name no ConfigMap has',
      { name: 'data', configMap: { name: 'A/b' } },
      'spec.volumes[0].configMap.name',
    ],
    [
      'a file upwards',
      { name: 'data', secret: { secretName: 's', items: [{ key: 'a', path: '../b' }] } },
      'spec.volumes[0].secret.items[0].path',
    ],
    [
      "a file in the agent's place",
      { name: 'data', secret: { secretName: 's', items: [{ key: 'a', path: '..data' }] } },
      'spec.volumes[0].secret.items[0].path',
    ],
  ])('with %s are rejected', (_what, volume, field) => {
    expect(causesOf({}, [volume])).toEqual([field]);
  });

  test('must have unique names', () => {
    expect(
      causesOf({}, [
        { name: 'a', emptyDir: {} },
        { name: 'a', emptyDir: {} },
      ]),
    ).toEqual(['spec.volumes[1].name']);
  });
});

describe('volume mounts', () => {
  test.each([
    ['an unknown volume', { name: 'other' }, 'name'],
    ['a relative path', { mountPath: 'data' }, 'mountPath'],
    ['the root', { mountPath: '/' }, 'mountPath'],
    ['the root in disguise', { mountPath: '/./' }, 'mountPath'],
    ['a path upwards', { mountPath: '/a/../..' }, 'mountPath'],
    ['the kernel\u2019s files', { mountPath: '/proc/sys' }, 'mountPath'],
    ['a sub path upwards', { subPath: 'a/../../b' }, 'subPath'],
    ['an absolute sub path', { subPath: '/etc' }, 'subPath'],
    ['an empty sub path', { subPath: '' }, 'subPath'],
  ])('that use %s are rejected', (_what, changes, field) => {
    expect(causesOf(mount(changes))).toEqual([`spec.containers[0].volumeMounts[0].${field}`]);
  });

  test('must have unique mount paths', () => {
    const one = { name: 'data', mountPath: '/data' };
    expect(causesOf({ volumeMounts: [one, one] })).toEqual(['spec.containers[0].volumeMounts[1].mountPath']);
  });
});

describe('downward API environment variables', () => {
  const variable = (valueFrom: object, more: object = {}) =>
    causesOf({ env: [{ name: 'A', valueFrom, ...more }] });

  test.each([
    'metadata.name',
    'metadata.namespace',
    'metadata.uid',
    "metadata.labels['gantry.dev/job']",
    "metadata.annotations['a']",
    'spec.nodeName',
    'status.hostIP',
  ])('support %s', (fieldPath) => {
    expect(variable({ fieldRef: { fieldPath } })).toEqual([]);
  });

  test.each(['metadata.labels', "metadata.labels['']", 'spec.containers', 'status.phase', ''])(
    'do not support %s',
    (fieldPath) => {
      expect(variable({ fieldRef: { fieldPath } })).toEqual([
        'spec.containers[0].env[0].valueFrom.fieldRef.fieldPath',
      ]);
    },
  );

  test('must have exactly one source and no literal value', () => {
    expect(variable({})).toEqual(['spec.containers[0].env[0].valueFrom']);
    const fieldRef = { fieldPath: 'metadata.name' };
    expect(variable({ fieldRef }, { value: 'x' })).toEqual(['spec.containers[0].env[0].valueFrom']);
  });
});
