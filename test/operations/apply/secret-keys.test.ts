/** Tests that `gantry apply` deletes the keys that a manifest has removed from a Secret's `stringData`. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Secret } from '../../../api/kinds/resources.ts';
import { applyManager } from '../../../operations/apply/apply-objects.ts';
import { withLastApplied } from '../../../operations/apply/three-way-merge.ts';
import { type CommandLine, commandLine } from '../../cli/command-line.ts';

const key = { namespace: 'default', name: 'tokens' };
const secret = (fields: object) => ({ apiVersion: 'v1', kind: 'Secret', metadata: key, ...fields });
const both = { stringData: { current: 'one', revoked: 'two' } };
const one = { stringData: { current: 'one' } };

let line: CommandLine;
beforeEach(async () => {
  line = await commandLine();
});
afterEach(() => line.stop());

async function keysAfter(fields: object, flags = ''): Promise<string[]> {
  const result = await line.gantry(`apply -f -${flags}`, { stdin: JSON.stringify(secret(fields)) });
  expect(result).toMatchObject({ code: 0 });
  return Object.keys((await line.cluster.client.get(Secret, key)).data ?? {}).sort();
}

const addKey = (body: Record<string, unknown>, fieldManager: string) =>
  line.cluster.client.patch(Secret, key, { type: 'merge', body }, { fieldManager });

// Public case 70
it.each([
  ['', ''],
  [' --server-side', ' --server-side'],
  ['', ' --server-side'],
])(
  'a key that is removed from stringData is deleted, and the keys of other writers stay (%j, %j)',
  async (first, later) => {
    await keysAfter(both, first);
    await addKey({ stringData: { foreign: 'three' } }, 'operator');
    expect(await keysAfter(one, later)).toEqual(['current', 'foreign']);
    expect(await keysAfter({}, later)).toEqual(['foreign']);
  },
);

it('server-side apply overwrites a key of another writer from stringData, as kubectl does', async () => {
  await keysAfter(one, ' --server-side');
  await addKey({ stringData: { current: 'other' } }, 'operator');
  await keysAfter(one, ' --server-side');
  expect((await line.cluster.client.get(Secret, key)).data).toEqual({ current: btoa('one') });
});

it('a key that moves between stringData and data stays', async () => {
  await keysAfter(both);
  expect(await keysAfter({ ...one, data: { revoked: 'dHdv' } })).toEqual(['current', 'revoked']);
  expect(await keysAfter(both)).toEqual(['current', 'revoked']);
});

it('a key that an earlier version of apply left behind shows in diff, and the next apply deletes it', async () => {
  await keysAfter(both);
  await addKey(withLastApplied(secret(one)), applyManager);
  const stdin = JSON.stringify(secret(one));
  expect(await line.gantry('diff -f -', { stdin })).toMatchObject({
    code: 1,
    out: expect.stringContaining('revoked'),
  });
  expect(await keysAfter(one)).toEqual(['current']);
  expect((await line.gantry('apply -f -', { stdin })).out).toBe('secret/tokens unchanged\n');
});
