import { expect, test } from 'vitest';
import { podKind } from '../../../../api/kinds/pods/pod.ts';
import { CachedObject, encodeWrite } from '../../../../api/server/objects/cached-object.ts';
import { storedJson } from '../../../../api/server/objects/object-bytes.ts';

const pod = (app: string) => ({
  kind: 'Pod',
  spec: { containers: [{ name: 'main', image: 'web:1' }], serviceAccountName: 'default' },
  metadata: { namespace: 'default', name: 'web', resourceVersion: '3', labels: { app } },
  apiVersion: 'v1',
  status: { phase: 'Pending', message: 'é' },
});
const kind = podKind as never;
const stored = (value: Buffer) => CachedObject.fromStore('default/web', { value, modRevision: 7 });

test('an object that was just written is not parsed, and reads as it does on another server', () => {
  const written = pod('a');
  const value = encodeWrite(kind, written);
  const [here, elsewhere] = [stored(Buffer.from(value)), stored(value)];
  expect(value.toString()).not.toContain('resourceVersion');
  expect(here.read().metadata.labels).toBe(written.metadata.labels);
  expect(elsewhere.read().metadata.labels).not.toBe(written.metadata.labels);
  expect(here.read()).toEqual(elsewhere.read());
  expect(String(here.inVersion(kind).bytes)).toBe(String(elsewhere.inVersion(kind).bytes));
  expect(here.inVersion(kind).atRevision(10).parse().metadata.resourceVersion).toBe('10');
});

test.each([
  ['no other such field', {}, {}],
  ['such a field in its spec', {}, { managedFields: 0 }],
  ['such a field earlier in its metadata', { extra: { managedFields: 0 } }, {}],
  ['such a text in an annotation', { annotations: { 'a"managedFields': '"managedFields":0' } }, {}],
])('an object with managedFields and %s is serialized exactly', (_what, metadata, spec) => {
  const managedFields = [{ manager: 'é$&', fieldsV1: { 'f:spec': {} } }];
  const object = {
    apiVersion: 'v1',
    kind: 'Thing',
    metadata: { name: 'a', ...metadata, managedFields },
    spec,
  };
  const json = JSON.stringify(object);
  expect([storedJson(object), storedJson(object), JSON.stringify(object)]).toEqual([json, json, json]);
});

test('a write that lost a race does not show in the object that won', () => {
  const won = encodeWrite(kind, pod('a'));
  encodeWrite(kind, pod('b'));
  expect(stored(won).labels(kind)).toEqual({ app: 'a' });
});

test('a Pod that is read repeatedly is converted once', () => {
  const task = stored(encodeWrite(kind, pod('a')));
  const shown = task.keptInVersion(kind);
  expect(task.keptInVersion(kind)).toBe(shown);
  task.release();
  expect(task.inVersion(kind)).not.toBe(shown);
  expect(task.inVersion(kind).bytes).toEqual(shown.bytes);
});
