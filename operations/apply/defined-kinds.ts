/**
 * Resolves custom kinds whose CustomResourceDefinition (CRD) is among the manifests being applied. This lets
 * one command apply both a CRD and its custom resources.
 */
import { apiVersionOf } from '../../api/kinds/names.ts';
import type { CustomResourceDefinition } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { poll } from '../../lib/poll.ts';
import type { ApiResource } from '../objects/discovery.ts';
import { ofKind } from '../objects/resource-names.ts';
import type { Manifest } from './manifest.ts';

const pollMs = 50;
const servedTimeoutMs = 10_000;

/**
 * Returns the API resource for an apiVersion and kind, if a CustomResourceDefinition in the manifests defines
 * it.
 */
export function definedKind(
  manifests: readonly Manifest[],
  apiVersion: string,
  kind: string,
): ApiResource | undefined {
  return ofKind(
    apiVersion,
    kind,
    manifests.flatMap(({ object }) => definedResources(object)),
  );
}

/** Returns an API resource for each version of a CustomResourceDefinition, and none for another object. */
export function definedResources(object: { kind: string; spec?: unknown }): ApiResource[] {
  if (object.kind !== 'CustomResourceDefinition') return [];
  const { group, names, scope, versions } = (object as Partial<CustomResourceDefinition>).spec ?? {};
  if (typeof group !== 'string' || typeof names?.kind !== 'string' || !Array.isArray(versions)) return [];
  return versions.map(({ name: version }) => ({
    group,
    version,
    apiVersion: apiVersionOf({ group, version }),
    kind: names.kind,
    plural: names.plural,
    singular: names.singular ?? names.kind.toLowerCase(),
    shortNames: [],
    categories: [],
    namespaced: scope === 'Namespaced',
    verbs: [],
    subresources: [],
  }));
}

/** Waits until the API server serves the resource. Throws ApiError Timeout. */
export async function untilServed(client: Client, resource: ApiResource, clock: Clock): Promise<void> {
  if (
    !(await poll(() => isServed(client, resource), { clock, intervalMs: pollMs, timeoutMs: servedTimeoutMs }))
  )
    throw new ApiError(
      'Timeout',
      `the API server did not start serving ${resource.kind} (${resource.apiVersion}) within ${servedTimeoutMs / 1000} s`,
    );
}

async function isServed(client: Client, { apiVersion, plural }: ApiResource): Promise<boolean> {
  const list = await client.raw(`/apis/${apiVersion}`).catch(undefinedIfNotFound);
  const { resources = [] } = (list ?? {}) as { resources?: { name: string }[] };
  return resources.some(({ name }) => name === plural);
}
