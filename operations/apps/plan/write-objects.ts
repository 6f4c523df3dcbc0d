/** Writes the objects of a release one by one, for real or in a dry run. */

import { fieldManagerAnnotation, helmManager } from '../../../api/kinds/applications/application-names.ts';
import { isKind } from '../../../api/kinds/health/related.ts';
import { apiGroupOf } from '../../../api/kinds/names.ts';
import { CustomResourceDefinition } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { valueAt } from '../../../api/meta/field-path.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { sameJson } from '../../../lib/json.ts';
import { poll } from '../../../lib/poll.ts';
import { applyManifestObjects } from '../../apply/apply-group.ts';
import { type Applied, type ApplySettings, applyManager } from '../../apply/apply-objects.ts';
import type { AppliedObject } from '../../apply/decide-rollback.ts';
import type { DesiredObject } from '../../apply/manifest-objects.ts';
import { ServerDryRun } from '../../apply/server-dry-run.ts';
import { serverSideManager } from '../../apply/server-side-apply.ts';
import { shownName } from '../../objects/resource-names.ts';
import type { AppAccess } from '../app-access.ts';

const parameters = { fieldManager: applyManager, fieldValidation: 'Strict' } as const;
const schemaTimeoutMs = 10_000;

/** The whole release, of which the autoscalers decide on replicas. Unset when drift is reverted. */
export type Release = ApplySettings['release'];

/**
 * Client-side apply replaces a list as a whole, which would remove the CA bundles that a chart's job or cert-manager has
 * written into a list of webhooks. Server-side apply keeps them.
 */
export function settingsFor(
  { resource, object }: DesiredObject,
  { dryRun = false, release }: { dryRun?: boolean; release?: Release } = {},
): ApplySettings {
  const isHelms = object.metadata.annotations?.[fieldManagerAnnotation] === helmManager;
  const serverSide = (isHelms || resource.kind.endsWith('WebhookConfiguration')) && {
    fieldManager: isHelms ? helmManager : serverSideManager,
    force: true,
  };
  return {
    parameters: { ...parameters, dryRun },
    clientDryRun: false,
    ...(serverSide && { serverSide }),
    ...(release && { release }),
  };
}

/** Returns whether `applied` changes the CustomResourceDefinition of the object's kind. */
function redefines({ before, object: definition }: Applied, { apiVersion, kind }: AnyObject): boolean {
  return (
    isKind(definition, CustomResourceDefinition) &&
    valueAt(definition, 'spec.group') === apiGroupOf(apiVersion) &&
    valueAt(definition, 'spec.names.kind') === kind &&
    !sameJson(before?.spec, definition.spec)
  );
}

/** A dry run of objects in the order of their release. It stores nothing, so an object cannot see the earlier ones. */
export class ReleaseDryRun {
  readonly #access: AppAccess;
  readonly #server: ServerDryRun;
  readonly #results: Applied[] = [];
  /** The names of the roles and cluster-wide settings that the release creates, which admission looks up. */
  readonly #pending: string[] = [];

  constructor(access: AppAccess, release: Release) {
    this.#access = access;
    this.#server = new ServerDryRun(access.client, {
      parameters: { ...parameters, dryRun: true },
      clientDryRun: false,
      ...(release && { release }),
    });
  }

  /** Throws the error that the write would cause. Returns undefined if the result depends on an earlier object. */
  async apply(one: DesiredObject): Promise<Applied | undefined> {
    const settings = settingsFor(one, { dryRun: true });
    try {
      const result = settings.serverSide
        ? (await applyManifestObjects(this.#access, [one], settings))[0]!
        : await this.#server.apply(one);
      const isLookedUp = one.resource.kind === 'Role' || !one.resource.namespaced;
      if (result.verb === 'created' && isLookedUp)
        this.#pending.push(JSON.stringify(one.object.metadata.name));
      this.#results.push(result);
      return result;
    } catch (error) {
      const { metadata: _metadata, ...content } = one.object;
      const needsPending = this.#pending.some((name) => JSON.stringify(content).includes(name));
      if (needsPending && hasReason(error, 'Forbidden', 'NotFound')) return undefined;
      if (isSchemaError(error) && this.#results.some((result) => redefines(result, one.object)))
        return undefined;
      throw error;
    }
  }
}

const isSchemaError = (error: unknown): boolean => hasReason(error, 'Invalid', 'BadRequest');

/** Applies the objects in order, and stops at the first error. `earlier` are those that the release has applied. */
export async function applyInOrder(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  timeoutMs: number,
  { earlier = [], release }: { earlier?: readonly AppliedObject[]; release?: Release } = {},
): Promise<AppliedObject[]> {
  const { clock, signal, onProgress } = access;
  const onWait = (job: string): void => onProgress(`job/${job}: waiting for the previous run to finish`);
  const rerunWait = { clock, signal, onWait, deadlineMs: clock.monotonicMs() + timeoutMs };
  const applied: AppliedObject[] = [];
  for (const one of wanted) {
    const { resource, object } = one;
    const write = (isLast: boolean): Promise<Applied[] | undefined> =>
      applyManifestObjects(access, [one], { ...settingsFor(one, { release }), rerunWait }).catch(
        (error: unknown) => {
          // An API server validates against the old schema until it has seen the changed definition.
          const mayPass =
            isSchemaError(error) && [...earlier, ...applied].some((each) => redefines(each, object));
          if (isLast || !mayPass) throw error;
          return undefined;
        },
      );
    const [result] = (await poll(write, { clock, signal, intervalMs: 250, timeoutMs: schemaTimeoutMs }))!;
    applied.push({ ...result!, resource });
    if (result!.verb !== 'unchanged')
      onProgress(`${shownName(resource, object.metadata.name)} ${result!.verb}`);
  }
  return applied;
}
