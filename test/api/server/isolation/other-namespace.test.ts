// @module-tag ci
/**
 * A user of one namespace can read and change nothing in another. The requests are generated from discovery, so a new
 * kind or subresource is covered without a change here.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { registryPrefix } from '../../../../api/server/objects/keys.ts';
import type { User } from '../../../../api/server/user.ts';
import {
  collectionUrl,
  inTransaction,
  nonResourceRequests,
  objectName,
  objectUrl,
  type Request,
  reads,
  writes,
} from './routes.ts';
import {
  markedNamespace,
  marker,
  ownNamespace,
  TwoNamespaceCluster,
  userNamed,
} from './two-namespace-cluster.ts';

const editor = userNamed('editor');
const viewer = userNamed('viewer');
let cluster: TwoNamespaceCluster;
let before: string[];

beforeAll(async () => {
  cluster = await TwoNamespaceCluster.start();
  await cluster.bind(editor, 'edit', ownNamespace);
  await cluster.bind(viewer, 'view', ownNamespace);
  before = await storedOutsideOwnNamespace();
});
afterAll(() => cluster.close());

/**
 * Returns the keys and revisions of all objects outside the user's namespace, including cluster-scoped ones.
 */
async function storedOutsideOwnNamespace(): Promise<string[]> {
  const { items } = await cluster.server.store.list(registryPrefix);
  return items
    .filter(({ value }) => value.includes('"apiVersion"'))
    .filter(({ key }) => !key.includes(`/${ownNamespace}/`))
    .map(({ key, modRevision }) => `${key}@${modRevision}`);
}

/**
 * Sends the requests and returns a description of each response that reveals the marker or has an unexpected
 * status.
 */
async function failuresOf(user: User, requests: readonly Request[], isAccepted: (status: number) => boolean) {
  expect(requests.length).toBeGreaterThan(50);
  const failures: string[] = [];
  for (const request of requests) {
    const { status, text } = await cluster.send(request, user);
    if (text.includes(marker) || !isAccepted(status))
      failures.push(`${request.method} ${request.url}: ${status} ${text.slice(0, 300)}`);
  }
  return failures;
}

/**
 * Returns the requests for all routes of one scope. Reads come first, because the writes delete the user's
 * own objects.
 */
function requestsIn(namespace: string | undefined, namespaced: boolean): Request[] {
  const { guesses } = cluster;
  const routes = cluster.routes.filter((route) => route.namespaced === namespaced);
  const all = routes.flatMap((route) => writes(route, namespace, guesses));
  const isDeletion = ({ method }: Request): boolean => method === 'DELETE';
  return [
    ...routes.flatMap((route) => reads(route, namespace, guesses)),
    ...all.filter((request) => !isDeletion(request)),
    ...all.filter(isDeletion),
  ];
}

describe('an administrator sees the marker', () => {
  const unmarked = async (urls: readonly string[]): Promise<string[]> => {
    const missing: string[] = [];
    for (const url of urls) {
      const { status, text } = await cluster.send({ method: 'GET', url });
      if (status !== 200 || !text.includes(marker)) missing.push(`${url}: ${status} ${text.slice(0, 300)}`);
    }
    return missing;
  };

  it('in every namespaced kind, by get, list and watch', async () => {
    const urls = cluster.storedRoutes.flatMap((route) => [
      objectUrl(route, markedNamespace),
      collectionUrl(route, markedNamespace),
      `${collectionUrl(route)}?watch=true`,
    ]);
    expect(cluster.storedRoutes.length).toBeGreaterThan(40);
    expect(await unmarked(urls)).toEqual([]);
  });

  it('in logs, usage, history and metrics', async () => {
    const { uids, atMs, revision } = cluster.guesses;
    const namespace = `/api/v1/namespaces/${markedNamespace}`;
    const urls = [
      namespace,
      ...uids.map((uid) => `${namespace}/pods/${objectName}/log?uid=${uid}&node=n1`),
      ...['versions=true', `at=${atMs}`, `asOf=${revision}`].map(
        (query) => `${namespace}/secrets/${objectName}?${query}`,
      ),
      `/apis/metrics.k8s.io/v1beta1/namespaces/${markedNamespace}/pods`,
      '/api/v1/nodes/n1/proxy/stats/summary',
      '/metrics/state',
      `/journal?from=0&namespace=${markedNamespace}`,
      ...['job', 'task'].map((of) => `/measurements?from=0&of=${of}&namespace=${markedNamespace}`),
    ];
    expect(await unmarked(urls)).toEqual([]);
  });
});

it("a Service's proxy does not follow an EndpointSlice to another namespace's task", async () => {
  const targetRef = { kind: 'Task', namespace: markedNamespace, name: objectName };
  const { status } = await cluster.server.post(
    `/apis/discovery.k8s.io/v1/namespaces/${ownNamespace}/endpointslices`,
    {
      metadata: { name: 'foreign', labels: { 'kubernetes.io/service-name': objectName } },
      addressType: 'IPv4',
      endpoints: [{ addresses: ['192.0.2.1'], targetRef }],
    },
  );
  expect(status).toBe(201);
  const url = `/api/v1/namespaces/${ownNamespace}/services/${objectName}/proxy/`;
  expect((await cluster.send({ method: 'GET', url }, editor)).text).toContain('no endpoints available');
});

// The editor is last, as it deletes the objects of its own namespace.
describe.each([userNamed('nobody'), viewer, editor])('the user $name', (user) => {
  const isNoCrash = (status: number): boolean => status !== 500;

  it('is forbidden every route of the other namespace', async () => {
    expect(await failuresOf(user, requestsIn(markedNamespace, true), (status) => status === 403)).toEqual([]);
  });

  it('is forbidden every route across all namespaces', async () => {
    expect(await failuresOf(user, requestsIn(undefined, true), (status) => status === 403)).toEqual([]);
  });

  it('cannot write to the other namespace in a transaction', async () => {
    const requests = cluster.storedRoutes.flatMap((route) => writes(route, markedNamespace, cluster.guesses));
    // A transaction rejects deletecollection with 400, regardless of the user.
    const isRefused = (status: number): boolean => status === 403 || status === 400;
    expect(await failuresOf(user, requests.map(inTransaction), isRefused)).toEqual([]);
  });

  it('learns nothing from cluster-scoped and non-resource routes', async () => {
    const requests = [
      ...requestsIn(undefined, false),
      ...(await nonResourceRequests(cluster.server, cluster.guesses)),
    ];
    expect(await failuresOf(user, requests, isNoCrash)).toEqual([]);
  });

  // Not every secret is visible as a marker: a backup is compressed, and keys are random.
  it('is served only the public non-resource routes, and the history of its own namespace', async () => {
    const isPublic =
      /^\/(apis?|openapi|healthz|livez|readyz|version|login-providers|controllers-status)($|\/)|^\/v2\/?$/;
    const isOwn = new RegExp(`^/(journal|measurements)\\?.*name(space)?=${ownNamespace}`);
    const requests = (await nonResourceRequests(cluster.server, cluster.guesses)).filter(
      ({ url }) => !isPublic.test(url) && !isOwn.test(url) && !url.startsWith('/ui'),
    );
    expect(requests.map(({ url }) => url)).toEqual(
      expect.arrayContaining(['/backup', '/secret-keys/content']),
    );
    expect(await failuresOf(user, requests, (status) => status >= 400 && status < 500)).toEqual([]);
  });

  it('learns nothing through the routes of its own namespace', async () => {
    const log = await cluster.send(
      { method: 'GET', url: `/api/v1/namespaces/${ownNamespace}/pods/${objectName}/log` },
      user,
    );
    expect(log.status).toBe(user === viewer || user === editor ? 200 : 403);
    expect(await failuresOf(user, requestsIn(ownNamespace, true), isNoCrash)).toEqual([]);
  });

  it('has changed nothing outside its own namespace', async () => {
    expect(before.length).toBeGreaterThan(40);
    expect(await storedOutsideOwnNamespace()).toEqual(before);
  });
});
