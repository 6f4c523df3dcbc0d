/** Renders a Kustomization with `kustomize build`, after decrypting the SOPS files that it reads. */
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { parse } from 'yaml';
import { tryOrUndefined, undefinedIfCode } from '../../../lib/errors.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { isWithin } from '../../../lib/platform.ts';
import { withTemporaryDirectory } from '../../../lib/temporary-directory.ts';
import { type Manifest, parseManifests } from '../../apply/manifest.ts';
import type { RenderRequest } from './rendering.ts';
import { runTool } from './run-tool.ts';
import { decryptSopsFiles } from './sops-files.ts';

export const kustomizationFiles = ['kustomization.yaml', 'kustomization.yml', 'Kustomization'];

/**
 * The Helm that Kustomize starts for `helmCharts`. A Kustomization, including a remote one, chooses Helm's arguments and
 * its home directory. With those it could make Helm run a plugin or a post-renderer, or write outside the checkout.
 */
const helmScript = `#!/bin/sh
refuse() { echo "helmCharts: $1" >&2; exit 1; }
for argument; do
  case $argument in
    --short | --untar | --untardir | --repo | --version | --devel | --generate-name | --namespace | --name-template) ;;
    -f | --values | --api-versions | --kube-version | --include-crds | --skip-tests | --no-hooks | --debug) ;;
    -*) refuse "the option $argument is not allowed" ;;
    .. | ../* | */.. | */../*) refuse "$argument is outside the repository" ;;
    "$GANTRY_CHECKOUT" | "$GANTRY_CHECKOUT"/* | "$TMPDIR"/*) ;;
    /*) refuse "$argument is outside the repository" ;;
  esac
done
command -v helm >/dev/null || refuse "the deployer's node has no helm; install it in /usr/local/bin of every node"
export HELM_CONFIG_HOME="$TMPDIR/config" HELM_CACHE_HOME="$TMPDIR/cache" HELM_DATA_HOME="$TMPDIR/data"
[ "$1" != template ] || set -- "$@" --skip-tests
exec helm "$@"
`;

export async function renderKustomization(request: RenderRequest, folder: string): Promise<Manifest[]> {
  const { access, directory, onWarning } = request;
  await decryptInputs(request, folder, new Set());
  const { stdout, stderr } = await withTemporaryDirectory('kustomize', async (scratch) => {
    const helm = join(scratch, 'helm');
    await writeFile(helm, helmScript, { mode: 0o700 });
    const env = {
      ...request.env,
      TMPDIR: realpathSync(scratch),
      GANTRY_CHECKOUT: realpathSync(directory),
      HELM_NAMESPACE: access.namespace,
    };
    const command = ['kustomize', 'build', '--enable-helm', `--helm-command=${helm}`, `./${folder}`];
    return runTool({ ...request, env }, command);
  });
  for (const line of stderr.split('\n'))
    if (line.trim() !== '') onWarning(`kustomize: ${line.replace(/^# /, '')}`);
  return parseManifests(Buffer.from(stdout), 'the output of kustomize');
}

/** Follows the Kustomizations of the checkout that the folder includes. Kustomize reports any mistake in them better. */
async function decryptInputs(request: RenderRequest, folder: string, visited: Set<string>): Promise<void> {
  const { directory } = request;
  const file = kustomizationFiles
    .map((name) => join(folder, name))
    .find((path) => existsSync(join(directory, path)));
  if (file === undefined) return;
  const real = realpathSync(join(directory, folder));
  if (visited.has(real) || !isWithin(realpathSync(directory), real)) return;
  visited.add(real);
  await decryptSopsFiles(request, [file]);
  const kustomization: unknown = tryOrUndefined(() =>
    parse(readFileSync(join(directory, file), 'utf8'), { merge: true, uniqueKeys: false, logLevel: 'error' }),
  );
  const paths = inputsOf(kustomization).map((path) => join(folder, path));
  for (const path of paths) await provideValuesFile(directory, path);
  await decryptSopsFiles(request, paths);
  for (const path of paths) await decryptInputs(request, path, visited);
}

/** Kustomize fails for a chart without a values.yaml, which Helm does not need. */
async function provideValuesFile(directory: string, path: string): Promise<void> {
  const chart = join(directory, dirname(path));
  if (basename(path) !== 'values.yaml' || !existsSync(join(chart, 'Chart.yaml'))) return;
  if (isWithin(realpathSync(directory), realpathSync(chart)))
    await writeFile(join(chart, 'values.yaml'), '{}\n', { flag: 'wx' }).catch(undefinedIfCode('EEXIST'));
}

/** Leaves out the `files` of a ConfigMap, which viewers can read. Its container can decrypt them. */
function inputsOf(kustomization: unknown): string[] {
  const at = (path: string): string[] =>
    path
      .split('.')
      .reduce<unknown[]>(
        (values, name) => values.flatMap((value) => (isJsonObject(value) ? value[name] : [])),
        [kustomization],
      )
      .filter((value) => typeof value === 'string');
  const [chartHome = 'charts'] = at('helmGlobals.chartHome');
  return [
    ...['resources', 'bases', 'components', 'generators', 'transformers', 'patchesStrategicMerge'].flatMap(
      at,
    ),
    ...['patches.path', 'patchesJson6902.path', 'replacements.path'].flatMap(at),
    ...[
      'secretGenerator.env',
      'secretGenerator.envs',
      'configMapGenerator.env',
      'configMapGenerator.envs',
    ].flatMap(at),
    ...at('secretGenerator.files').map((source) => source.replace(/^[^=]*=/, '')),
    ...['helmCharts.valuesFile', 'helmCharts.additionalValuesFiles'].flatMap(at),
    ...at('helmCharts.name').map((name) => join(chartHome, name, 'values.yaml')),
  ];
}
