/** Runs Helm for the release of an application, with the flags that its version needs. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import type { JsonObject } from '../../../lib/json.ts';
import type { AppAccess } from '../app-access.ts';
import { runTool, type ToolContext } from '../render/run-tool.ts';
import { type HelmRelease, manifestOf } from './helm-records.ts';

/** Helm refuses a chart with a file of more than 5 MiB. */
const maxFileBytes = 4 * 1024 ** 2;

export type HelmAccess = AppAccess & Pick<ToolContext, 'env'>;

/** What Helm needs beside the objects of a release, to install it without the repository. */
export interface StoredChart {
  /** The content of Chart.yaml, without the dependencies. */
  metadata: JsonObject;
  defaults: JsonObject;
  values: JsonObject;
  notes: string;
  /** The hooks that are not among the release's objects, because they run on other occasions. */
  otherHooks: AnyObject[];
  /** The hash of the files and values from which the chart was rendered. */
  inputs: string;
}

export function storedChartOf(
  { chart, config = {}, info }: HelmRelease,
  own: Pick<StoredChart, 'otherHooks' | 'inputs'>,
): StoredChart {
  const { dependencies: _dependencies, ...metadata } = chart.metadata;
  return { metadata, defaults: chart.values ?? {}, values: config, notes: info.notes ?? '', ...own };
}

export interface HelmFeatures {
  /** The flag that adopts existing objects. Helm has it since 3.17. */
  adoption: string[];
  /** Helm applies on the server since 4.0. */
  hasServerSideApply: boolean;
}

export async function helmFeatures({ env, signal }: Omit<ToolContext, 'directory'>): Promise<HelmFeatures> {
  const { stdout } = await runTool({ directory: tmpdir(), env, signal }, ['helm', 'version', '--short']);
  const [major = 4, minor = 0] = /(\d+)\.(\d+)/.exec(stdout)?.slice(1).map(Number) ?? [];
  return { adoption: major > 3 || minor >= 17 ? ['--take-ownership'] : [], hasServerSideApply: major > 3 };
}

/** Runs `helm VERB NAME FLAGS...`. `timeoutMs` bounds the whole command, whereas Helm's flag bounds each hook. */
export async function runHelm(
  { env, signal, namespace, name }: HelmAccess,
  [verb = '', ...args]: readonly string[],
  timeoutMs: number,
): Promise<void> {
  const flags = [`--namespace=${namespace}`, `--timeout=${timeoutMs}ms`];
  await runTool(
    { directory: tmpdir(), env, signal },
    ['helm', verb, name, ...args, ...flags],
    maxRunMs(timeoutMs),
  ).catch(throwHelmError);
}

/** Helm 4 logs an error before it prints it, after a prefix in capitals that the redaction of secrets would hide. */
export function throwHelmError(error: unknown): never {
  if (!hasReason(error, 'BadRequest')) throw error;
  const prefix = /^(helm \w+: )(?:[\s\S]*?\n)??Error: (?:[A-Z]+ FAILED: )?/;
  throw new ApiError('BadRequest', error.message.replace(prefix, '$1'));
}

/** A release has had this time for each of its hooks, and charts have up to a few dozen. Timers end at 2^31 ms. */
const maxRunMs = (timeoutMs: number): number => Math.min(timeoutMs * 30, 2 ** 31 - 1);

/**
 * Calls `work` with the arguments for a chart that renders to exactly these objects. Helm then installs what the deployer
 * has validated and recorded, including the random values, which a second rendering would replace.
 */
export async function withRenderedChart(
  chart: StoredChart,
  objects: readonly AnyObject[],
  work: (args: string[]) => Promise<void>,
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-chart-'));
  // Helm's record holds a chart's own files beside the manifest, but not those of subcharts, and must fit into a Secret.
  const subchart = 'chart/charts/gantry-objects';
  const files: Record<string, string | Buffer> = {
    'chart/Chart.yaml': JSON.stringify(chart.metadata),
    'chart/values.yaml': JSON.stringify(chart.defaults),
    'chart/notes': chart.notes,
    [`${subchart}/Chart.yaml`]: JSON.stringify({
      apiVersion: 'v2',
      name: 'gantry-objects',
      version: '0.0.0',
    }),
    [`${subchart}/templates/objects.yaml`]:
      '{{ range $part, $_ := .Files.Glob "part-*" }}{{ $.Files.Get $part }}{{ end }}',
    'chart/templates/NOTES.txt': '{{ .Files.Get "notes" }}',
    'values.json': JSON.stringify(chart.values),
  };
  const manifest = Buffer.from(manifestOf(objects));
  for (let at = 0; at < manifest.length; at += maxFileBytes)
    files[`${subchart}/part-${String(at).padStart(10, '0')}`] = manifest.subarray(at, at + maxFileBytes);
  try {
    for (const folder of ['chart', subchart])
      await mkdir(join(directory, folder, 'templates'), { recursive: true });
    for (const [path, text] of Object.entries(files)) await writeFile(join(directory, path), text);
    await work([join(directory, 'chart'), `--values=${join(directory, 'values.json')}`]);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
