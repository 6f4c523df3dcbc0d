// @module-tag ci
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CustomResourceDefinition, Job, Probe, Workflow } from '../../../api/kinds/resources.ts';
import type { Client } from '../../../client/client.ts';
import { interceptClient } from '../../../client/client-interceptor.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import {
  type ApiSchemas,
  missingFeatures,
  schemasOfBuild,
} from '../../../cluster/upgrade/missing-features.ts';

type Json = ReturnType<typeof JSON.parse>;

const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
const named = (name: string) => ({ namespace: 'default', name });
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await testCluster();
  const { client } = cluster;
  const steps = [{ name: 'build', job: { template } }];
  await client.create(Workflow, { metadata: named('plain'), spec: { steps } as Json });
  await client.create(Workflow, {
    metadata: named('gated'),
    spec: { steps: [...steps, { name: 'ask', approval: {} }] } as Json,
  });
  for (const type of ['Service', 'PerNode'])
    await client.create(Job, { metadata: named(type.toLowerCase()), spec: { type, template } as Json });
  await client.create(Probe, {
    metadata: named('site'),
    spec: { http: { url: 'https://example.com/' } } as Json,
  });
});
afterAll(() => cluster.stop());

/** Returns this build's schemas after `change` has edited those of the group gantry.dev. */
async function schemasWith(
  change: (specOf: (kind: string) => Json, definitions: Json) => unknown,
): Promise<ApiSchemas> {
  const schemas = (await cluster.client.raw('/openapi/v2')) as Json;
  change(
    (kind) => schemas.definitions[`dev.gantry.v1.${kind}`].properties.spec.properties,
    schemas.definitions,
  );
  return schemas;
}

test('a field, a value and a kind that the build lacks are named with the objects that use them', async () => {
  const older = await schemasWith((specOf, definitions) => {
    delete specOf('Workflow').steps.items.properties.approval;
    specOf('Job').type.enum = ['Service', 'Batch'];
    delete definitions['dev.gantry.v1.Probe'];
  });
  expect(
    (await missingFeatures(cluster.client, older)).sort((a, b) => a.object.localeCompare(b.object)),
  ).toEqual([
    { object: 'Job default/pernode', fields: ['spec.type: "PerNode"'] },
    { object: 'Probe default/site', fields: [] },
    { object: 'Workflow default/gated', fields: ['spec.steps[1].approval'] },
  ]);
});

test('a kind is named even if the command is too old to know it', async () => {
  // The cluster appears to have a kind Novelty, whose objects are its Probes.
  const renamed = async (path: string): Promise<unknown> =>
    JSON.parse(
      JSON.stringify(await cluster.client.raw(path)).replaceAll('"kind":"Probe"', '"kind":"Novelty"'),
    );
  const { get, list } = cluster.client;
  const client = { raw: renamed, get: get.bind(cluster.client), list: list.bind(cluster.client) } as Client;
  expect(await missingFeatures(client, await schemasWith(() => {}))).toEqual([
    { object: 'Novelty default/site', fields: [] },
  ]);
});

test("a custom resource in Gantry's group is not a missing kind", async () => {
  const { client } = cluster;
  const target = await schemasWith(() => {});
  const schema = { openAPIV3Schema: { type: 'object' } };
  await client.create(CustomResourceDefinition, {
    metadata: { name: 'widgets.gantry.dev' },
    spec: {
      group: 'gantry.dev',
      scope: 'Cluster',
      names: { plural: 'widgets', kind: 'Widget' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    } as Json,
  });
  await cluster.until(async () =>
    JSON.stringify(await client.raw('/apis/gantry.dev/v1')).includes('widgets'),
  );
  const body = { apiVersion: 'gantry.dev/v1', kind: 'Widget', metadata: { name: 'one' } };
  await client.raw('/apis/gantry.dev/v1/widgets', { method: 'POST', body });
  expect(await missingFeatures(client, target)).toEqual([]);
});

test('defaults and statuses do not count as use', async () => {
  const older = await schemasWith((specOf, definitions) => {
    delete specOf('Job').runPolicy;
    definitions['dev.gantry.v1.Job'].properties.status.properties = { other: {} };
  });
  expect(await missingFeatures(cluster.client, older)).toEqual([]);
});

test('an upgrade that only adds fields reads no objects', async () => {
  const newer = await schemasWith((specOf) => Object.assign(specOf('Job'), { novel: { type: 'string' } }));
  const client = interceptClient(cluster.client, {
    call: (call, proceed) => (call.verb === 'list' ? expect.unreachable(call.resource?.kind) : proceed()),
  });
  expect(await missingFeatures(client, newer)).toEqual([]);
});

test('a build that cannot provide its schemas fails with its own error', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-build-'));
  try {
    await expect(schemasOfBuild(directory)).rejects.toThrow('dist/cluster/testing.js does not exist');
    await mkdir(join(directory, 'dist/cluster'), { recursive: true });
    await writeFile(join(directory, 'dist/cluster/testing.js'), 'throw new TypeError("broken");');
    await expect(schemasOfBuild(directory)).rejects.toThrow('TypeError: broken');
  } finally {
    await rm(directory, { recursive: true });
  }
});
