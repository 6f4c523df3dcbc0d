import { afterAll, beforeAll, expect, test } from 'vitest';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { ownerReference } from '../../api/meta/object-meta.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());

function create(name: string, owner?: ConfigMap): Promise<ConfigMap> {
  const ownerReferences = owner ? [ownerReference(owner)] : [];
  return line.cluster.client.create(ConfigMap, {
    metadata: { namespace: 'default', name, ownerReferences },
  });
}

const namesOf = (out: string): string[] => out.split('\n').map((row) => row.slice(0, 30).trimEnd());

test('tree shows the direct and indirect dependents of an object', async () => {
  const root = await create('root');
  const first = await create('first', root);
  await create('leaf', first);
  await create('second', root);
  await create('stranger');
  const { code, out } = await line.gantry('tree cm/root');
  expect(code).toBe(0);
  expect(out.replaceAll(/ +\d+s/g, '')).toBe(
    [
      'NAME                   STATUS   AGE   WHY',
      'configmap/root',
      '├─ configmap/first',
      '│  └─ configmap/leaf',
      '└─ configmap/second',
      '',
    ].join('\n'),
  );
});

test('tree stops at ownership cycles and shows at most fifty dependents of an object', async () => {
  const top = await create('top');
  const under = await create('under', top);
  const body = { metadata: { ownerReferences: [ownerReference(under)] } };
  await line.cluster.client.patch(ConfigMap, { namespace: 'default', name: 'top' }, { type: 'merge', body });
  await Promise.all(Array.from({ length: 60 }, (_, index) => create(`many-${index}`, under)));
  const rows = namesOf((await line.gantry('tree cm top')).out);
  expect(rows[2]).toBe('└─ configmap/under');
  expect(rows.filter((row) => row.includes('many-'))).toHaveLength(50);
  expect(rows.at(-2)).toBe('   └─ … and 11 more');
});

test('tree fails for an object that does not exist', async () => {
  expect(await line.gantry('tree cm/nope')).toMatchObject({ code: 1, out: '' });
  expect((await line.gantry('tree')).code).toBe(2);
});
