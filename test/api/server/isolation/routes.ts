/** The requests of the isolation tests, generated from the server's own discovery documents and route table. */

import { measurementScopes } from '../../../../api/kinds/history/measurements.ts';
import { nonResourceRoutes } from '../../../../api/server/non-resource-routes.ts';
import { encodeContinue } from '../../../../api/server/verbs/continue-token.ts';
import type { TestServer } from '../test-server.ts';

/** A resource or subresource, as discovery lists it. */
export interface Route {
  /** The path of the group version, for example `/api/v1`. */
  root: string;
  apiVersion: string;
  kind: string;
  plural: string;
  subresource?: string;
  namespaced: boolean;
  verbs: readonly string[];
}

export interface Request {
  method: string;
  url: string;
  body?: unknown;
  contentType?: string;
}

/** Every object of the tests has this name, in each namespace. */
export const objectName = 'target';

export async function discoverRoutes(server: TestServer): Promise<Route[]> {
  const routes: Route[] = [];
  for (const root of await rootPaths(server)) {
    if (!/^\/(api|apis\/[^/]+)\/[^/]+$/.test(root)) continue;
    const { groupVersion: apiVersion, resources } = (await server.get(root)).body;
    for (const { name, kind, namespaced, verbs } of resources) {
      const [plural, subresource] = name.split('/');
      routes.push({ root, apiVersion, kind, plural, subresource, namespaced, verbs });
    }
  }
  return routes;
}

export async function rootPaths(server: TestServer): Promise<string[]> {
  return (await server.get('/')).body.paths;
}

/** Returns the URL of the collection in `namespace`, or across the whole cluster if `namespace` is unset. */
export function collectionUrl({ root, plural }: Route, namespace?: string): string {
  return `${root}${namespace === undefined ? '' : `/namespaces/${namespace}`}/${plural}`;
}

export function objectUrl(route: Route, namespace: string | undefined, name = objectName): string {
  return [collectionUrl(route, namespace), name, route.subresource ?? []].flat().join('/');
}

/** What a caller could know or guess about the data of another namespace. */
export interface Guesses {
  namespace: string;
  /** A revision and a time at which the data existed. */
  revision: number;
  atMs: number;
  /** The uids of the tasks in that namespace. */
  uids: readonly string[];
}

/** Returns query strings that can reach data which a plain read does not, such as old revisions and logs. */
function readQueries({ namespace, revision, atMs, uids }: Guesses) {
  const both = ['', `resourceVersion=${revision}&resourceVersionMatch=Exact`, `at=${atMs}`];
  const token = (after: string): string => `continue=${encodeContinue({ revision, after })}`;
  const logs = uids.flatMap((uid) => [
    `uid=${uid}&node=n1`,
    `uid=${uid}&node=n1&container=../../${namespace}/${objectName}/main`,
    `uid=${uid}&node=n1&container=../../../stats/summary`,
  ]);
  return {
    object: [...both, 'versions=true', `asOf=${revision}`],
    subresource: [...both.slice(0, 2), ...logs],
    collection: [
      ...both,
      `resourceVersion=${revision}&limit=500`,
      `fieldSelector=metadata.namespace%3D${namespace}`,
      token(''),
      token(`${namespace}/`),
      'watch=true',
      'watch=true&resourceVersion=1',
      `watch=true&resourceVersion=${revision}`,
    ],
  };
}

/** Every path of the server's table of non-resource routes, and the discovery documents that `GET /` lists. */
export async function nonResourceRequests(server: TestServer, { namespace }: Guesses): Promise<Request[]> {
  const paths = new Set([...tablePaths, ...(await rootPaths(server))]);
  const methods = ['GET', 'POST', 'PUT', 'DELETE'];
  const plain = [...paths].flatMap((url) => methods.map((method) => ({ method, url })));
  const urls = [namespace, 'team-a', ''].flatMap((asked) => [
    `/journal?from=0&namespace=${asked}`,
    `/journal?from=0&namespace=${asked}&node=n1`,
    ...measurementScopes.flatMap((of) => [
      `/measurements?from=0&of=${of}&namespace=${asked}`,
      `/measurements?from=0&of=${of}&name=${asked}`,
      `/measurements?from=0&of=${of}&namespace=${asked}&name=../${namespace}/${objectName}`,
    ]),
  ]);
  return [...plain, ...urls.map((url) => ({ method: 'GET', url }))];
}

/**
 * The paths of the non-resource route table. Each also appears with a trailing slash, which the server
 * ignores, and with a suffix that must not match.
 */
const tablePaths = nonResourceRoutes
  .flatMap(({ paths }) => paths)
  .map((pattern) => pattern.replace('*', 'n1'))
  .flatMap((path) => (path === '/' ? [path] : [path, `${path}/`, `${path}/content`]));

/** Every way to read the route in `namespace`. */
export function reads(route: Route, namespace: string | undefined, guesses: Guesses): Request[] {
  const queries = readQueries(guesses);
  const urls: string[] = [];
  const add = (url: string, each: readonly string[]) => urls.push(...each.map((query) => `${url}?${query}`));
  if (route.verbs.includes('get') && (namespace !== undefined || !route.namespaced))
    for (const name of namesOf(route, guesses))
      add(objectUrl(route, namespace, name), route.subresource ? queries.subresource : queries.object);
  if (route.verbs.includes('list')) add(collectionUrl(route, namespace), queries.collection);
  if (route.verbs.includes('watch'))
    add(collectionUrl({ ...route, root: `${route.root}/watch` }, namespace), ['resourceVersion=1']);
  return urls.map((url) => ({ method: 'GET', url }));
}

/** Every write to the route in `namespace`. The bodies always name the other namespace. */
export function writes(route: Route, namespace: string | undefined, guesses: Guesses): Request[] {
  const { apiVersion, kind, subresource } = route;
  const collection = collectionUrl(route, namespace);
  return namesOf(route, guesses).flatMap((name) => {
    const url = objectUrl(route, namespace, name);
    const metadata = { name, namespace: guesses.namespace, labels: { changed: 'true' } };
    const body = { apiVersion, kind, metadata };
    const byVerb: Record<string, Request[]> = {
      create: [{ method: 'POST', url: subresource ? url : collection, body }],
      update: [{ method: 'PUT', url, body }],
      patch: [
        { method: 'PATCH', url, body, contentType: 'application/merge-patch+json' },
        {
          method: 'PATCH',
          url: `${url}?fieldManager=test`,
          body,
          contentType: 'application/apply-patch+yaml',
        },
      ],
      delete: [{ method: 'DELETE', url }],
      deletecollection: [
        { method: 'DELETE', url: `${collection}?fieldSelector=metadata.namespace%3D${guesses.namespace}` },
      ],
    };
    return route.verbs.flatMap((verb) => byVerb[verb] ?? []);
  });
}

/** Wraps a write request in a transaction with that single operation. */
export function inTransaction({ url: path, ...operation }: Request): Request {
  const body = { operations: [{ path, ...operation }] };
  return { method: 'POST', url: '/apis/gantry.dev/v1/transactions', body };
}

function namesOf({ namespaced }: Route, { namespace }: Guesses): string[] {
  return namespaced ? [objectName] : [namespace, 'n1'];
}
