/** Tests `gantry timeline` for objects and nodes. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ConfigMap, Event, Node } from '../../api/kinds/resources.ts';
import { eventually } from '../kit/eventually.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());

/** Returns the command's rows once its output contains `last`. The journal is written asynchronously. */
const linesOf = (words: string, last: string): Promise<string[]> =>
  eventually(`${last} in ${words}`, async () => {
    await line.cluster.clock.advance(1000);
    const { out } = await line.gantry(words);
    return out.includes(last) && out.trimEnd().split('\n').slice(1);
  });

test('the timeline of a node includes the placements and failures on it', async () => {
  const { client } = line.cluster;
  await client.create(Node, { metadata: { name: 'n1' }, spec: {} });
  const involvedObject = { kind: 'Task', namespace: 'default', name: 'web-0-0' };
  const message = 'assigned default/web-0-0 to n1: BestFit 18';
  const related = { kind: 'Node', name: 'n1' };
  const events = [
    { metadata: { name: 'a' }, reason: 'Scheduled', message, related },
    { metadata: { name: 'b' }, reason: 'OOMKilled', message: 'too much', source: { host: 'n1' } },
    { metadata: { name: 'c' }, reason: 'Other', message: 'elsewhere', source: { host: 'n2' } },
  ];
  for (const { metadata, ...event } of events) {
    const draft = {
      metadata: { namespace: 'default', ...metadata },
      involvedObject,
      type: 'Normal',
      ...event,
    };
    await client.create(Event, draft);
  }
  const lines = await linesOf('timeline node/n1', 'too much');
  expect(lines.map((one) => one.replace(/^[\d: -]+/, '').replace(/ {2,}/g, '  '))).toEqual([
    expect.stringMatching(/^node\/n1 {2}Created/),
    `task/web-0-0  Scheduled  ${message}`,
    'task/web-0-0  OOMKilled  too much  on n1',
  ]);
});

test('a very recent change appears exactly once, even with concurrent requests', async () => {
  await line.cluster.client.create(ConfigMap, { metadata: { namespace: 'default', name: 'fresh' } });
  const answers = await Promise.all([1, 2, 3].map(() => line.gantry('timeline cm/fresh')));
  for (const { out } of answers) expect(out.match(/configmap\/fresh/g)).toHaveLength(1);
});

test('changes within the same second appear in order', async () => {
  const metadata = { namespace: 'default', name: 'colours' };
  await line.cluster.client.create(ConfigMap, { metadata, data: { colour: 'red' } });
  for (const colour of ['green', 'blue'])
    await line.cluster.client.patch(ConfigMap, metadata, { type: 'merge', body: { data: { colour } } });
  const lines = await linesOf('timeline cm/colours', 'green → blue');
  expect(lines.map((one) => /created|data\S+ \w+ → \w+/.exec(one)?.[0])).toEqual([
    'created',
    'data.colour: red → green',
    'data.colour: green → blue',
  ]);
});
