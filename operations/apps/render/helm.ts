/** Renders a Helm chart with `helm template`, which can query the cluster with the deployer's permissions. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { hookAnnotation } from '../../../api/kinds/applications/application-names.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { isWithin } from '../../../lib/platform.ts';
import { type Manifest, parseManifests } from '../../apply/manifest.ts';
import { hookEvents } from '../hooks.ts';
import type { RenderRequest } from './rendering.ts';
import { runTool } from './run-tool.ts';

/** The first path is the chart's folder, and the others are values files. */
export async function renderChart(request: RenderRequest): Promise<Manifest[]> {
  const { access, directory, paths, values, isFirstRelease, decrypted, onWarning } = request;
  const [chart = '', ...valuesFiles] = paths;
  const isReadByHelm = (file: string): boolean =>
    isWithin(join(directory, chart, 'templates'), join(directory, file)) ||
    file === join(chart, 'values.yaml');
  decrypted.require(isReadByHelm);
  // Helm would render an encrypted file among the templates too.
  await runTool(request, [
    'git',
    'rm',
    '--quiet',
    '--ignore-unmatch',
    '--',
    `:(glob)${join(chart, 'templates')}/**/*.age`,
  ]);
  await fetchDependencies(request, chart);
  const { stdout, stderr } = await runTool(request, [
    'helm',
    'template',
    access.name,
    `./${chart}`,
    `--namespace=${access.namespace}`,
    '--dry-run=server',
    '--include-crds',
    '--skip-tests',
    ...(isFirstRelease ? [] : ['--is-upgrade']),
    ...valuesFiles.map((file) => `--values=./${file}`),
    // Helm splits a value at commas, which only a list such as {a,b} should be.
    ...Object.entries(values).map(
      ([key, value]) => `--set=${key}=${/^\{.*\}$/.test(value) ? value : value.replace(/[\\,]/g, '\\$&')}`,
    ),
  ]);
  for (const line of stderr.split('\n')) if (line.trim() !== '') onWarning(`helm: ${line}`);
  return parseManifests(Buffer.from(stdout), 'the output of helm').flatMap((manifest) =>
    forThisRelease(manifest, request),
  );
}

/** Returns the manifest, unless it is a hook for other occasions. A hook keeps only the events of this release. */
function forThisRelease(manifest: Manifest, { isFirstRelease, onWarning }: RenderRequest): Manifest[] {
  const { object } = manifest;
  const events = hookEvents(object);
  if (events.length === 0) return [manifest];
  const unsupported = events.filter((event) => /-(delete|rollback)$/.test(event));
  if (unsupported.length > 0)
    onWarning(
      `${object.kind} ${object.metadata.name} does not run on ${unsupported.join(', ')}: such hooks are not supported`,
    );
  const due = events.filter((event) => event.endsWith(isFirstRelease ? '-install' : '-upgrade'));
  const annotations = { ...object.metadata.annotations, [hookAnnotation]: due.join() };
  return due.length === 0
    ? []
    : [{ ...manifest, object: { ...object, metadata: { ...object.metadata, annotations } } }];
}

/** Downloads the charts that the chart depends on, unless the repository has them. */
async function fetchDependencies(request: RenderRequest, chart: string): Promise<void> {
  const folder = join(request.directory, chart);
  // Helm reports an invalid Chart.yaml better.
  const listed: unknown = tryOrUndefined(
    () => parse(readFileSync(join(folder, 'Chart.yaml'), 'utf8'), { stringKeys: true }).dependencies,
  );
  const dependencies = (Array.isArray(listed) ? listed : []) as ({
    name?: string;
    repository?: string;
  } | null)[];
  const present = existsSync(join(folder, 'charts')) ? readdirSync(join(folder, 'charts')) : [];
  if (
    dependencies.every((each) =>
      present.some((file) => file === each?.name || file.startsWith(`${each?.name}-`)),
    )
  )
    return;
  const repositories = new Set(
    dependencies.map((each) => String(each?.repository)).filter((url) => /^https?:/.test(url)),
  );
  for (const [index, url] of [...repositories].entries())
    await runTool(request, ['helm', 'repo', 'add', '--force-update', `dependency-${index}`, url]);
  await runTool(request, ['helm', 'dependency', 'build', `./${chart}`]);
}
