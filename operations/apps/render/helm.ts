/** Renders a Helm chart with a dry run of `helm upgrade --install`, which knows the cluster and the release's revision. */
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { hookAnnotation } from '../../../api/kinds/applications/application-names.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { isWithin } from '../../../lib/platform.ts';
import { type Manifest, parseManifests } from '../../apply/manifest.ts';
import { withHelmHooks } from '../helm/argo-hooks.ts';
import { hookEvents, isChartHook, runsOn, withAnnotations } from '../helm/chart-hooks.ts';
import { helmFeatures, throwHelmError } from '../helm/helm-program.ts';
import type { HelmRelease } from '../helm/helm-records.ts';
import { changedFields, prepareRecords } from '../helm/plan-chart.ts';
import { requireObjectLimit } from '../release-records.ts';
import { createMissingDefinitions } from './chart-definitions.ts';
import { dependenciesOf } from './chart-inputs.ts';
import type { RenderRequest } from './rendering.ts';
import { runTool } from './run-tool.ts';

/** The first path is the chart's folder, and the others are values files. Passes the rest of the result to `onChart`. */
export async function renderChart(request: RenderRequest): Promise<Manifest[]> {
  const { access, directory, paths, values, decrypted, onWarning } = request;
  const [folder = '', ...valuesFiles] = paths;
  const templates = join(directory, folder, 'templates');
  decrypted.require(
    (file) => isWithin(templates, join(directory, file)) || file === join(folder, 'values.yaml'),
  );
  // Helm would render an encrypted file among the templates too.
  for (const file of existsSync(templates)
    ? readdirSync(templates, { recursive: true, encoding: 'utf8' })
    : [])
    if (file.endsWith('.age')) rmSync(join(templates, file));
  warnOfNestedDependencies(request, folder);
  await fetchDependencies(request, folder);
  const chart = [
    `./${folder}`,
    `--namespace=${access.namespace}`,
    ...valuesFiles.map((file) => `--values=./${file}`),
    // Helm splits a value at commas, which only a list such as {a,b} should be.
    ...Object.entries(values).map(
      ([key, value]) => `--set=${key}=${/^\{.*\}$/.test(value) ? value : value.replace(/[\\,]/g, '\\$&')}`,
    ),
  ];
  await createMissingDefinitions(request, chart);
  const { adoption } = await helmFeatures(request);
  const dryRun = async (): Promise<HelmRelease> => {
    const flags = ['--install', '--reset-values', '--dry-run=server', '--output=json', ...adoption];
    const { stdout, stderr } = await runTool(request, [
      'helm',
      'upgrade',
      access.name,
      ...chart,
      ...flags,
    ]).catch(throwHelmError);
    for (const line of stderr.split('\n'))
      if (line.trim() !== '' && !line.includes('contains CRDs')) onWarning(`helm: ${line}`);
    return JSON.parse(stdout);
  };
  const parse = (text = ''): Manifest[] =>
    parseManifests(Buffer.from(text), 'the output of helm', { onDuplicateKey: onWarning });
  const isStillDue = await prepareRecords(access);
  const release = await dryRun();
  const hooks = release.hooks?.map(({ path, manifest }) => `\n---\n# Source: ${path}\n${manifest}\n`) ?? [];
  const isUpgrade = release.info.status === 'pending-upgrade';
  const manifests = withHelmHooks(parse(`${release.manifest ?? ''}${hooks.join('')}`), onWarning).map(
    (one) => (isStillDue(one.object) ? { ...one, object: asUpgradeHook(one.object) } : one),
  );
  requireObjectLimit(manifests);
  const isDue = ({ object }: Manifest): boolean =>
    !isChartHook(object) || runsOn(object, isUpgrade ? 'upgrade' : 'install');
  const again = withHelmHooks(parse((await dryRun()).manifest), () => {});
  const [first = [], second = []] = [manifests, again].map((all) => all.map(({ object }) => object));
  const otherHooks = manifests.filter((one) => !isDue(one));
  request.onChart({ release, isUpgrade, otherHooks, randomFields: changedFields(access, first, second) });
  return manifests.filter(isDue);
}

function asUpgradeHook(hook: AnyObject): AnyObject {
  return withAnnotations(hook, {
    [hookAnnotation]: [...new Set([...hookEvents(hook), 'post-upgrade'])].join(),
  });
}

function missingDependencies(folder: string): string[] {
  const present = existsSync(join(folder, 'charts')) ? readdirSync(join(folder, 'charts')) : [];
  return dependenciesOf(folder)
    .map(({ name }) => String(name))
    .filter((name) => !present.some((file) => file === name || file.startsWith(`${name}-`)));
}

/** Helm downloads only the dependencies of the top chart, and renders a subchart without its missing ones. */
function warnOfNestedDependencies({ directory, onWarning }: RenderRequest, chart: string): void {
  for (const { name, repository } of dependenciesOf(join(directory, chart))) {
    const isLocal = String(repository).startsWith('file://');
    const subchart = join(chart, isLocal ? String(repository).slice(7) : `charts/${name}`);
    if (!isWithin(directory, join(directory, subchart))) continue;
    const missing = missingDependencies(join(directory, subchart));
    if (missing.length > 0)
      onWarning(
        `${subchart}/Chart.yaml depends on ${missing.join(', ')}, which Helm leaves out; run 'helm dependency build ${subchart}', and commit its folder charts`,
      );
  }
}

/** Downloads the charts that the chart depends on, unless the repository has them. */
async function fetchDependencies(request: RenderRequest, chart: string): Promise<void> {
  const folder = join(request.directory, chart);
  const dependencies = dependenciesOf(folder);
  if (missingDependencies(folder).length === 0) return;
  const repositories = new Set(
    dependencies.map(({ repository }) => String(repository)).filter((url) => /^https?:/.test(url)),
  );
  for (const [index, url] of [...repositories].entries())
    await runTool(request, ['helm', 'repo', 'add', '--force-update', `dependency-${index}`, url]);
  await runTool(request, ['helm', 'dependency', 'build', `./${chart}`]);
}
