/** The cost of registering a CustomResourceDefinition (CRD), as their number grows. */
import { parseArgs } from 'node:util';
import { CustomResourceDefinition } from '../../api/kinds/resources.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import type { Client } from '../../client/client.ts';
import { BenchCluster } from '../kit/control-plane.ts';
import type { Table } from '../kit/table.ts';

const batch = 50;
const fields = Array.from({ length: 30 }, (_, index) => [
  `field${index}`,
  { type: 'string', description: `The setting number ${index} of this resource.` },
]);
const openAPIV3Schema = {
  type: 'object',
  properties: { spec: { type: 'object', properties: Object.fromEntries(fields) } },
};

/** Runs the benchmark. Flags: `--crds 500`, and `--per-group 5` for the size of an API group. */
export async function run(args: string[]): Promise<Table> {
  const { values } = parseArgs({
    args,
    options: { crds: { type: 'string', default: '500' }, 'per-group': { type: 'string', default: '5' } },
  });
  const perGroup = Number(values['per-group']);
  const cluster = await BenchCluster.start('embedded');
  try {
    cluster.startPart('controllers');
    const { client } = cluster;
    // Without a warm-up, startup and compilation would make the first CRDs look expensive.
    for (let index = 0; index < 4 * batch; index++)
      await client.delete(CustomResourceDefinition, {
        name: await register(client, 'warm.example.com', index),
      });
    const rows: Table['rows'] = [];
    for (let from = 0; from < Number(values.crds); from += batch) {
      const before = cluster.cpuMs();
      for (let index = from; index < from + batch; index++)
        await register(client, `g${Math.floor(index / perGroup)}.example.com`, index);
      const after = cluster.cpuMs();
      const costs = ['apiserver', 'controllers'].map(
        (name) => (after.get(name)! - before.get(name)!) / batch,
      );
      rows.push([`${from + 1} to ${from + batch}`, ...costs]);
    }
    return {
      title: `CPU time per CRD, registered one at a time with ${perGroup} in each API group`,
      columns: ['CRDs', 'API server, ms', 'controllers, ms'],
      rows,
    };
  } finally {
    await cluster.stop();
  }
}

/** Creates a CRD, and resolves with its name once it is established. */
async function register(client: Client, group: string, index: number): Promise<string> {
  const names = { plural: `widget${index}s`, kind: `Widget${index}` };
  const name = `${names.plural}.${group}`;
  const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }];
  let definition = await client.create(CustomResourceDefinition, {
    metadata: { name },
    spec: { group, names, scope: 'Namespaced', versions },
  });
  while (!isConditionTrue(definition.status?.conditions, 'Established'))
    definition = await client.get(CustomResourceDefinition, { name });
  return name;
}
