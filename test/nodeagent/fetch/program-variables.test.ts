import { expect, test } from 'vitest';
import { programVariablesHook } from '../../../nodeagent/hooks/fetch.ts';
import type { Start } from '../../../nodeagent/hooks/hook.ts';

test.each([
  ['gets the command line', undefined, 'false', /programs\/cli\/main\.js'$/],
  ['keeps a value of its own', undefined, '/opt/gantry', /=\/opt\/gantry$/],
  ['gets nothing if it has an image', 'busybox', 'false', /=false$/],
])('a container that declares GANTRY_CLI %s', async (_name, image, value, expected) => {
  const spec = { env: [`GANTRY_CLI=${value}`] };
  const node = { cgroups: {}, programs: { node: '/node', directory: '/dist' } };
  await programVariablesHook({ node, container: { image }, spec } as unknown as Start);
  expect(spec.env).toEqual([expect.stringMatching(expected)]);
});
