/** Gives every reader of tenants' YAML the small inputs that stand for endless work. */
import { describe, expect, it } from 'vitest';
import { memberCredentials } from '../../api/kinds/fleet/member-kubeconfig.ts';
import { yamlToJson } from '../../api/server/http/decode-yaml.ts';
import { boundedManifests } from '../../dashboard/server/bounded-manifests.ts';

const doubling = (leaf: string, pair: (alias: string) => string) =>
  `[&a0 ${leaf}, ${Array.from({ length: 40 }, (_, level) => `&a${level + 1} ${pair(`*a${level} `)}`)}]`;

describe.for<[string, (text: string) => Promise<unknown>]>([
  ['the API server', (text) => yamlToJson(Buffer.from(text))],
  ['the dashboard', async (text) => boundedManifests(text, 'a.yaml')],
  ["the reader of a member's kubeconfig", (text) => memberCredentials({ data: { kubeconfig: btoa(text) } })],
])('%s refuses', ([, read]) => {
  it.for([
    ['nested keys', `${'{'.repeat(40)}a${'}'.repeat(40)}`, 'a key must be a string'],
    ['a list that contains itself', '&a [*a]', 'refers to itself'],
    ['a mapping that merges itself', '&a {<<: *a}', 'refers to itself'],
    ['aliases of an empty list', doubling('[]', (alias) => `[${alias},${alias}]`), 'too many times'],
    ['merges of an empty mapping', doubling('{}', (alias) => `{<<: [${alias},${alias}]}`), 'too many times'],
  ])('%s', async ([, value, problem]) => {
    await expect(
      read(`apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: ${value}\n`),
    ).rejects.toMatchObject({
      reason: 'BadRequest',
      message: expect.stringContaining(problem!),
    });
  });
});

it('an alias refers to the last anchor with its name', async () => {
  expect(String(await yamlToJson(Buffer.from('[&a [&a 1, *a], *a]')))).toBe('[[1,1],1]');
});
