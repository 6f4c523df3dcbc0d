// @module-tag ci
/** An object with only a name is either rejected or can be listed. It must never break the table of its kind. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { apiVersionOf } from '../../../api/kinds/names.ts';
import { builtinKinds } from '../../../api/kinds/registry.ts';
import { type CommandLine, commandLine } from '../../cli/command-line.ts';

let cli: CommandLine;
beforeAll(async () => {
  cli = await commandLine();
});
afterAll(() => cli.stop());

it('lists every kind after an attempt to create an object with only a name', async () => {
  const failures: string[] = [];
  let created = 0;
  for (const kind of builtinKinds) {
    const object = { apiVersion: apiVersionOf(kind), kind: kind.kind, metadata: { name: 'empty' } };
    const creation = await cli.gantry('create -f -', { stdin: JSON.stringify(object) });
    if (/internal/i.test(creation.err)) failures.push(`${kind.kind}: ${creation.err}`);
    if (creation.code !== 0) continue;
    created++;
    const type = kind.group === '' ? kind.plural : `${kind.plural}.${kind.group}`;
    const { code, err } = await cli.gantry(`get ${type} -o wide`);
    if (code !== 0) failures.push(`${kind.kind}: ${err}`);
  }
  expect(failures).toEqual([]);
  expect(created).toBeGreaterThan(10);
});
