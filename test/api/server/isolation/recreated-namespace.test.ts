// @module-tag ci
/** A namespace that is deleted and created again shows its new users nothing of the old one, and the old users nothing of the new. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { User } from '../../../../api/server/user.ts';
import { admin, take } from '../test-server.ts';
import { nonResourceRequests, objectName, type Request, reads } from './routes.ts';
import { markedNamespace, marker, TwoNamespaceCluster, userNamed } from './two-namespace-cluster.ts';

const successor = userNamed('successor');
const root = `/api/v1/namespaces/${markedNamespace}`;

describe.each([
  ['a minute later', 60_000],
  ['within the same second', 0],
])('a namespace that is created again %s', (_when, pauseMs) => {
  let cluster: TwoNamespaceCluster;
  let formerWatch: AsyncGenerator<unknown>;
  let newUids: string[];
  const get = (url: string, user = successor) => cluster.send({ method: 'GET', url }, user);

  beforeAll(async () => {
    cluster = await TwoNamespaceCluster.start();
    const former = userNamed('former');
    await cluster.bind(former, 'edit', markedNamespace);
    formerWatch = cluster.server.watch(`${root}/secrets?watch=true`, { user: former });
    await take(formerWatch, 1);
    await cluster.delete(markedNamespace);
    await cluster.clock.advance(pauseMs);
    newUids = await cluster.fill(markedNamespace, 'second-owner');
    await cluster.bind(successor, 'admin', markedNamespace);
    await cluster.measure();
  });
  afterAll(() => cluster.close());

  it('shows the old data to an administrator, and none of it to its new users', async () => {
    const { guesses, routes, server } = cluster;
    const requests: Request[] = [
      ...routes
        .filter(({ namespaced }) => namespaced)
        .flatMap((route) => reads(route, markedNamespace, guesses)),
      ...(await nonResourceRequests(server, guesses)).filter(({ url }) => url.includes('?')),
    ];
    const showingMarker = async (asked: readonly Request[], user: User): Promise<string[]> => {
      const urls: string[] = [];
      for (const request of asked)
        if ((await cluster.send(request, user)).text.includes(marker)) urls.push(request.url);
      return urls;
    };
    expect(await showingMarker(requests, successor)).toEqual([]);
    const ways = [
      `/secrets/${objectName}?resourceVersion=`,
      '/secrets?resourceVersion=',
      '/secrets?continue=',
      '/secrets?watch=true&resourceVersion=',
      `/secrets/${objectName}?versions=`,
      `/secrets/${objectName}?asOf=`,
      '/log?resourceVersion=',
      ...guesses.uids.map((uid) => `/log?uid=${uid}`),
      '/journal',
      'of=job',
      'of=task',
    ];
    const seenByAdmin = await showingMarker(
      requests.filter(({ url }) => ways.some((way) => url.includes(way))),
      admin,
    );
    expect(ways.filter((way) => !seenByAdmin.some((url) => url.includes(way)))).toEqual([]);
  });

  it('responds to an old revision with 410, so that clients list again', async () => {
    const { status, text } = await get(`${root}/secrets?resourceVersion=${cluster.guesses.revision}&limit=5`);
    expect(status).toBe(410);
    expect(text).toContain('before namespace');
  });

  it('keeps its own history readable after its Namespace object changes', async () => {
    const { revision } = await cluster.server.store.status();
    await cluster.server.mergePatch(root, { metadata: { labels: { team: 'second' } } });
    await cluster.server.mergePatch(`${root}/secrets/${objectName}`, { data: { key: 'bmV3' } });
    for (const query of [
      `/${objectName}?resourceVersion=${revision}&resourceVersionMatch=Exact`,
      `/${objectName}?versions=true`,
      `?watch=true&resourceVersion=${revision}`,
    ])
      expect((await get(`${root}/secrets${query}`)).text).toContain('second-owner');
    expect((await get(`/measurements?of=job&namespace=${markedNamespace}`)).text).toContain('second-owner');
  });

  it('serves the logs of its own tasks, except deleted tasks created in the same second as the old namespace existed', async () => {
    const logs = await Promise.all(
      newUids.map((uid) => get(`${root}/pods/${objectName}/log?uid=${uid}&node=n1`)),
    );
    expect(logs.map(({ status }) => status)).toEqual(pauseMs > 0 ? [200, 200, 200] : [200, 404, 404]);
  });

  it("has ended the watches of the old namespace's users", async () => {
    expect(JSON.stringify(await take(formerWatch, 5))).not.toContain('second-owner');
  });
});
