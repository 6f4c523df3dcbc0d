import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Job, Namespace, Queue, Service } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import {
  notesForCluster,
  parseCondition,
  parseUpgradeNotes,
} from '../../../cluster/upgrade/upgrade-notes.ts';
import { textOf } from '../../structure/source-tree.ts';

type Json = ReturnType<typeof JSON.parse>;

const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
const upgrade = { from: '0.1.0', to: '0.2.0' };
const titlesIn = (text: string): string[] =>
  [...text.matchAll(/^(\S.*) \(\S+\)$/gm)].map(([, title]) => title!);
let cluster: TestCluster;

async function createJobAndService(
  client: Client,
  metadata: { namespace: string; name: string },
): Promise<void> {
  await client.create(Job, { metadata, spec: { template } as Json });
  await client.create(Service, { metadata, spec: { ports: [{ port: 80 }] } as Json });
}

async function isShown(marker: string, client: Pick<Client, 'list'> = cluster.client): Promise<boolean> {
  const text = `## 0.2.0\n### Note\n${marker}\nText.`;
  return (await notesForCluster(client, { text, ...upgrade })) !== '';
}

beforeAll(async () => {
  cluster = await testCluster();
  const { client } = cluster;
  await createJobAndService(client, { namespace: 'kube-system', name: 'registry' });
  await client.create(Service, {
    metadata: { namespace: 'default', name: 'kubernetes' },
    spec: { ports: [{ port: 443 }] } as Json,
  });
  await client.create(Namespace, { metadata: { name: 'team', labels: { tier: 'gold' } } });
});
afterAll(() => cluster.stop());

test.each([
  ['0.1.0', '0.2.0', ['Two']],
  ['0.1.0+1a2b3c4', 'v0.10.0+5d6e7f8', ['Ten', 'Two']],
  ['0.2.0', '0.2.1', []],
  ['0.2.0+2', '0.2.0+1', []],
  ['0.2.0', '0.1.0', ['Leave two']],
  ['0.10.0', '0.2.0', []],
])('a change from %s to %s shows %j', async (from, to, titles) => {
  const text = `# Notes
## 0.10.0\n### Ten\nText.
## 0.2.0\nAn introduction.\n### Two\nText.\n### Leave two\n<!-- downgrade -->\nText.
### Leave queues\n<!-- downgrade --> <!-- if: Queue -->\nText.
## 0.1.0\n### One\nText.\n### Leave one\n<!-- downgrade -->\nText.
## See also\n### Other\nText.`;
  expect(titlesIn(await notesForCluster(cluster.client, { text, from, to }))).toEqual(titles);
});

test.each([
  ['<!-- if: Queue -->', false],
  ['<!-- if: Queue, Namespace -->', true],
  ['<!-- if: Namespace[tier=gold] -->', true],
  ['<!-- if: Namespace[tier=lead] -->', false],
  ['<!-- if: Service, Job.gantry.dev, Job.batch -->', false],
])('%s shows its note: %s', async (marker, shown) => {
  expect(await isShown(marker)).toBe(shown);
});

test.each([
  '<!-- if: Novelty -->',
  '<!-- if: Queue with spec.parent -->',
  '<!-- if: Queue --> <!-- or-flag: x -->',
  '<!-- if: Job -->',
])('the note of a later page with %s is shown', async (marker) => {
  expect(await isShown(marker)).toBe(true);
});

test('a kind that the server lacks has no objects, and any other failure shows the note', async () => {
  const failing = (reason: 'NotFound' | 'Forbidden') => ({
    list: () => Promise.reject(new ApiError(reason, 'refused')),
  });
  expect(await isShown('<!-- if: Queue -->', failing('NotFound'))).toBe(false);
  expect(await isShown('<!-- if: Queue -->', failing('Forbidden'))).toBe(true);
});

test('a note is plain text, and its commands stay on one line', async () => {
  const text = `## 0.2.0
### Restart \`web\`
<!-- if: Namespace -->

Read [the
page](a.md#b) **first**.

- ${'word '.repeat(18)}\`gantry get  pods\`
  and \`a[0](b)\`.
- Then:

\`\`\`sh
## not a heading
gantry status
\`\`\`
`;
  expect(await notesForCluster(cluster.client, { text, ...upgrade })).toBe(`Restart \`web\` (0.2.0)
  Read the page first.
  - ${'word '.repeat(18).trim()}
    \`gantry get pods\` and \`a[0](b)\`.
  - Then:
    ## not a heading
    gantry status
`);
});

describe('the page of the manual', () => {
  const text = textOf('docs/operations/upgrade-notes.md');
  const notes = parseUpgradeNotes(text);

  test('has only known markers, which name real kinds', () => {
    const conditions = notes.flatMap((note) => note.conditions);
    expect(notes.length).toBe(text.match(/^### /gm)?.length);
    expect(notes.flatMap((note) => note.unknownMarkers)).toEqual([]);
    expect(conditions.length).toBeGreaterThan(10);
    expect(conditions.filter((condition) => !parseCondition(condition))).toEqual([]);
  });

  test('shows a new cluster only the few notes without a condition, and reads one object of each kind', async () => {
    const requests: string[] = [];
    const list: Client['list'] = (resource, parameters) => {
      requests.push(
        `${resource.apiVersion} ${resource.kind} ${parameters?.labelSelector} ${parameters?.limit}`,
      );
      return cluster.client.list(resource, parameters);
    };
    const always = notes.filter(
      ({ version, conditions, isForDowngrade }) =>
        version === upgrade.to && !conditions.length && !isForDowngrade,
    );
    const shown = await notesForCluster({ list }, { text, ...upgrade });
    expect(titlesIn(shown)).toEqual(always.map(({ title }) => title));
    expect(always.length).toBeLessThanOrEqual(5);
    expect(shown).not.toMatch(/<!--|\]\(/);
    expect(requests).toEqual([...new Set(requests)].filter((request) => request.endsWith(' 1')));
  });

  test("shows the notes for a cluster's own objects", async () => {
    const { client, stop } = await testCluster();
    try {
      await createJobAndService(client, { namespace: 'default', name: 'web' });
      await client.create(Queue, { metadata: { name: 'team' }, spec: {} as Json });
      const titles = titlesIn(await notesForCluster(client, { text, ...upgrade }));
      expect(titles).toEqual(
        expect.arrayContaining(['Services and endpoints', 'Queues apply to older jobs']),
      );
      expect(titles).not.toContain('Workflows');
    } finally {
      await stop();
    }
  });
});
