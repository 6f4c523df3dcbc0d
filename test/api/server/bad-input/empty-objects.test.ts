// @module-tag ci
/** Defaulting and conversion run before validation, so they must cope with objects that lack required fields. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestServer } from '../test-server.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.close());

async function creatableKinds() {
  const groups: { versions: { groupVersion: string }[] }[] = (await server.get('/apis')).body.groups;
  const versions = groups.flatMap((group) => group.versions.map(({ groupVersion }) => groupVersion));
  const kinds = [];
  for (const apiVersion of ['v1', ...versions]) {
    const base = apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`;
    for (const { name, kind, namespaced, verbs } of (await server.get(base)).body.resources)
      if (!name.includes('/') && verbs.includes('create'))
        kinds.push({ apiVersion, kind, path: `${base}${namespaced ? '/namespaces/default' : ''}/${name}` });
  }
  return kinds;
}

it.each([{}, { spec: {} }, { spec: null }, { spec: { template: {} } }, { spec: { jobTemplate: {} } }])(
  'no kind responds to the body %j with an internal error',
  async (body) => {
    const kinds = await creatableKinds();
    expect(kinds.length).toBeGreaterThan(50);
    const failures = [];
    for (const { apiVersion, kind, path } of kinds) {
      const object = { apiVersion, kind, metadata: { name: 'empty' }, ...body };
      const answer = await server.post(`${path}?dryRun=All`, object);
      if (answer.status >= 500) failures.push(`${apiVersion} ${kind}: ${answer.body.message}`);
    }
    expect(failures).toEqual([]);
  },
);
