/** How many deliveries the watches that all agents share get. */
import { expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../../../lib/clock.ts';
import { nextTurn } from '../../../../lib/in-turns.ts';
import { admin, configMapDraft, configMaps, TestServer } from '../test-server.ts';

it('500 agents get the first change at once and then two batches a second, and other clients get each change', async () => {
  const clock = new VirtualClock(1_700_000_000_000);
  const server = await TestServer.start({ clock });
  onTestFinished(() => server.close());
  const { resourceVersion } = (await server.get(configMaps)).body.metadata;
  const watch = async (query: string) => {
    const url = `${configMaps}?watch=true&allowWatchBookmarks=true&resourceVersion=${resourceVersion}${query}`;
    const { signal } = new AbortController();
    const { body } = await server.server.handle({
      method: 'GET',
      url,
      headers: {},
      body: Buffer.alloc(0),
      user: admin,
      signal,
    });
    const deliveries: string[][] = [];
    void (async () => {
      for await (const chunk of body)
        deliveries.push(
          `${chunk}`
            .trim()
            .split('\n')
            .map((line) => JSON.parse(line).object.metadata.name),
        );
    })();
    return deliveries;
  };
  const other = await watch('');
  const agents = await Promise.all(Array.from({ length: 500 }, () => watch('&sparseBookmarks=true')));
  const names = Array.from({ length: 10 }, (_, at) => `m${at}`);
  for (const name of names) {
    await server.post(configMaps, configMapDraft(name));
    await nextTurn();
    await clock.advance(100);
  }
  expect(other).toEqual(names.map((name) => [name]));
  for (const agent of agents) expect(agent).toEqual([['m0'], names.slice(1, 5), names.slice(5)]);
});
