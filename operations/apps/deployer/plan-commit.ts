/** Turns a checkout into the content of a release: decrypts, renders, builds and validates it. Applies none of it. */
import { ageKeySecrets, previewNameAnnotation } from '../../../api/kinds/applications/application-names.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { Manifest } from '../../apply/manifest.ts';
import { type DesiredObject, desiredObjects } from '../../apply/manifest-objects.ts';
import type { BuildTools } from '../../build/build-tools.ts';
import { readIdentities } from '../age-keys.ts';
import type { AppAccess } from '../app-access.ts';
import { inCreationOrder, validateRelease } from '../apply-release.ts';
import { forHelm } from '../helm/apply-method.ts';
import { hookEvents } from '../helm/chart-hooks.ts';
import { helmFeatures, storedChartOf } from '../helm/helm-program.ts';
import { changedFields, type Plan, planWithInputs, randomValueWarnings } from '../helm/plan-chart.ts';
import { markManifests, requireUnclaimed } from '../membership.ts';
import { requireObjectLimit } from '../release-records.ts';
import { chartInputs } from '../render/chart-inputs.ts';
import { DecryptedFiles } from '../render/encrypted-files.ts';
import { previewObjects } from '../render/preview-objects.ts';
import { render } from '../render/render.ts';
import type { ChartRendering } from '../render/rendering.ts';
import type { ToolContext } from '../render/run-tool.ts';
import { urlsOf } from '../urls.ts';
import type { GitRepository } from './git-repository.ts';

export interface Workshop {
  repository: GitRepository;
  buildTools: BuildTools;
  /** Returns a client that reports the warnings of the API server. */
  clientWith(onWarning: (text: string) => void): Client;
  /** The environment of Helm and Kustomize. */
  env: ToolContext['env'];
  onLog(line: string): void;
}

export interface PlanRequest extends Workshop {
  commit: string;
  /** Whether a user has asked for a sync. */
  isRequested: boolean;
  onWarning(text: string): void;
}

/** `isUnchanged` means that the content is that of the last applied release, because the chart's inputs are the same. */
export type CommitPlan = Plan & { isUnchanged?: true };

export async function planCommit(
  access: AppAccess,
  application: Application,
  request: PlanRequest,
): Promise<CommitPlan> {
  const { client, namespace, signal } = access;
  const { repository, buildTools, clientWith, env, commit, onLog, onWarning } = request;
  const { directory } = repository;
  const { metadata, spec } = application;
  const source = { directory, paths: spec.source!.paths, values: spec.values ?? {} };
  const inputs = chartInputs(source);
  const running = inputs && (await planWithInputs(access, application, inputs.hash));
  if (running && !(request.isRequested && inputs.readsCluster)) return { ...running, isUnchanged: true };

  const preview = metadata.annotations?.[previewNameAnnotation];
  const [large] = await repository.files(signal, ':(attr:filter=lfs)');
  if (large !== undefined)
    onWarning(`Git LFS is not supported, so ${large} holds a pointer instead of its content`);
  const files = await repository.files(signal, '*.age');
  const identities =
    files.length > 0 ? await readIdentities(client, { namespace, name: ageKeySecrets.own }) : [];
  const decrypted = await DecryptedFiles.write({
    directory,
    files,
    identities,
    isPreview: preview !== undefined,
  });
  const warn = (text: string): void => onWarning(decrypted.redact(text));
  const resolve = async (manifests: readonly Manifest[]): Promise<readonly DesiredObject[]> => {
    const all = await desiredObjects(markManifests(manifests, access), access, {});
    return inCreationOrder(
      preview === undefined ? all : previewObjects(all, { name: preview, namespace, onWarning: warn }),
    );
  };
  const validate = async (wanted: readonly DesiredObject[], isChart: boolean) => {
    await requireUnclaimed(client, wanted, access);
    await validateRelease({ ...access, client: clientWith(warn) }, wanted, { isChart });
    const objects = wanted.map(({ object }) => object);
    if (preview !== undefined && urlsOf(objects).length === 0)
      warn('the preview has no URL, because no Ingress or route has a host name');
    return objects;
  };
  try {
    let chart: ChartRendering | undefined;
    const manifests = await render({
      ...source,
      access,
      env,
      signal,
      commit,
      preview,
      decrypted,
      buildTools,
      onChart: (rendering) => {
        chart = rendering;
      },
      onWarning: warn,
      onLog: (line) => onLog(decrypted.redact(line)),
    });
    requireObjectLimit(manifests);
    const wanted = await resolve(manifests);
    if (!chart || !inputs) return { objects: await validate(wanted, false) };

    const { release, isUpgrade, otherHooks, randomFields } = chart;
    const changes =
      running &&
      changedFields(
        access,
        running.objects,
        wanted.map(({ object }) => object),
        inputs.readsRevision ? { left: running.helmRevision!, right: release.version } : undefined,
      );
    if (
      changes &&
      [...changes].every(([name, fields]) => fields.every((field) => randomFields.get(name)?.includes(field)))
    )
      return { ...running, isUnchanged: true };
    // At an installation, lookup finds nothing, so a value that it will keep is still random.
    if (isUpgrade || !inputs.readsCluster) randomValueWarnings(randomFields).forEach(warn);
    const { hasServerSideApply } = await helmFeatures({ env, signal });
    const objects = await validate(await forHelm(access, wanted, hasServerSideApply), true);
    // Only users run tests, with their own permissions.
    const isTest = ({ object }: Manifest): boolean =>
      hookEvents(object).every((event) => event.startsWith('test'));
    const hooks = [
      ...(await resolve(otherHooks.filter((one) => !isTest(one)))),
      ...otherHooks.filter(isTest),
    ];
    const own = { otherHooks: hooks.map(({ object }) => object), inputs: inputs.hash };
    return { objects, chart: storedChartOf(release, own), helmRevision: release.version };
  } catch (error) {
    // A file that could not be decrypted is the likely reason why another is missing.
    throw new ApiError(
      'BadRequest',
      decrypted.redact([...new Set([messageOf(error), ...decrypted.failures.values()])].join('\n')),
    );
  } finally {
    await decrypted.remove();
  }
}
