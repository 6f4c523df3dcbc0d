/** Updates of the node selector and node affinity of a gated Pod or Task. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { bareTasks, editor, Team } from '../../server/admission/task-makers.ts';
import { TestServer } from '../../server/test-server.ts';

let server: TestServer;
let team: Team;
beforeAll(async () => {
  server = await TestServer.start();
  team = await Team.create(server, { name: 'team' });
});
afterAll(() => server.close());

const schedulingGates = [{ name: 'example.com/wait' }];
const term = (...keys: string[]) => ({ matchExpressions: keys.map((key) => ({ key, operator: 'Exists' })) });
const requiring = (...nodeSelectorTerms: object[]) => ({
  affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
});
const preferring = (key: string) => ({
  affinity: {
    nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, preference: term(key) }] },
  },
});
const near = { requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'zone' }] };
const terms = 'spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms';

describe.each(bareTasks)('a gated $kind', (maker) => {
  async function change(before: object, spec: object) {
    const { url } = await team.make(maker, { schedulingGates, ...before });
    return (await server.mergePatch(url, { spec }, { user: editor })).body;
  }

  test.each<[string, object, object]>([
    ['get a node selector', {}, { nodeSelector: { a: 'b' } }],
    [
      'extend its node selector as its gate is removed',
      { nodeSelector: { a: 'b' } },
      { nodeSelector: { a: 'b', c: 'd' }, schedulingGates: [] },
    ],
    ['get a node affinity', {}, requiring(term('a'), term('b'))],
    ['add a requirement to a term', requiring(term('a')), requiring(term('a', 'b'))],
    ['change its preferences', preferring('a'), preferring('b')],
  ])('may %s', async (_what, before, spec) => {
    const { schedulingGates: _gates, ...placement } = spec as { schedulingGates?: unknown };
    expect((await change(before, spec)).spec).toMatchObject(placement);
  });

  test.each<[string, object, object, string]>([
    [
      'change a selected value',
      { nodeSelector: { a: 'b' } },
      { nodeSelector: { a: 'c' } },
      'spec.nodeSelector',
    ],
    ['drop its node selector', { nodeSelector: { a: 'b' } }, { nodeSelector: null }, 'spec.nodeSelector'],
    ['add a term', requiring(term('a')), requiring(term('a'), term('b')), terms],
    ['drop its node affinity', requiring(term('a')), { affinity: null }, terms],
    ['replace a requirement', requiring(term('a')), requiring(term('b', 'a')), `${terms}[0]`],
    ['get a pod affinity', {}, { affinity: { podAffinity: near } }, 'spec'],
    [
      'get a node selector once its gates are gone',
      { schedulingGates: [] },
      { nodeSelector: { a: 'b' } },
      'spec',
    ],
  ])('may not %s', async (_what, before, spec, field) => {
    expect((await change(before, spec)).details.causes).toMatchObject([{ field }]);
  });
});
