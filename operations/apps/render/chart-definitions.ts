/**
 * Creates the CustomResourceDefinitions in a chart's crds/ folders that the cluster lacks. Helm does that before it
 * renders an installation, but not in a dry run, which then fails for the objects of those kinds.
 */
import { helmManager } from '../../../api/kinds/applications/application-names.ts';
import { hasReason, undefinedIf } from '../../../api/meta/api-error.ts';
import { definedResources, untilServed } from '../../apply/defined-kinds.ts';
import { type Manifest, parseManifests } from '../../apply/manifest.ts';
import { desiredObjects, withManifestPosition } from '../../apply/manifest-objects.ts';
import { Discovery } from '../../objects/discovery.ts';
import type { RenderRequest } from './rendering.ts';
import { runTool } from './run-tool.ts';

/** `chart` has Helm's arguments for the chart and its values, with the chart first. Existing definitions stay as they are. */
export async function createMissingDefinitions(
  request: RenderRequest,
  chart: readonly string[],
): Promise<void> {
  const { access, preview, onWarning } = request;
  const { client, clock } = access;
  const helm = async (...args: string[]): Promise<Manifest[]> =>
    parseManifests(Buffer.from((await runTool(request, ['helm', ...args])).stdout), "the chart's crds/", {
      onDuplicateKey: () => {},
    });
  const all = await helm('show', 'crds', chart[0]!);
  if (all.length === 0) return;
  // The deployer may lack the permission to read definitions, but it can see which kinds are served.
  // The deployer's own discovery is read only once, and must not be read before the definitions exist.
  const discovery = new Discovery(client, clock);
  const served = await discovery.all();
  const servedNames = new Set(served.map(({ plural, group }) => `${plural}.${group}`));
  let missing = all.filter(({ object }) => !servedNames.has(object.metadata.name));
  if (missing.length === 0) return;

  // Only a rendering shows which subcharts are enabled. Without the cluster it can fail, and then all count.
  const versions = [...served, ...all.flatMap(({ object }) => definedResources(object))].flatMap(
    ({ apiVersion, kind }) => [apiVersion, `${apiVersion}/${kind}`],
  );
  const flags = [...new Set(versions)].map((version) => `--api-versions=${version}`);
  const enabled = await helm('template', access.name, ...chart, '--include-crds', ...flags).catch(
    undefinedIf('BadRequest'),
  );
  const enabledNames = new Set((enabled ?? all).map(({ object }) => object.metadata.name));
  missing = missing.filter(({ object }) => enabledNames.has(object.metadata.name));
  if (preview !== undefined) {
    for (const { object } of missing)
      onWarning(
        `the preview leaves out ${object.kind} ${object.metadata.name}, because it is cluster-scoped`,
      );
    return;
  }
  const wanted = await desiredObjects(missing, { ...access, discovery }, {});
  for (const dryRun of [true, false])
    for (const one of wanted)
      await client
        .create(one.resource, one.object, { dryRun, fieldManager: helmManager })
        .catch((error: unknown) => {
          if (!hasReason(error, 'AlreadyExists')) throw withManifestPosition(error, one);
        });
  for (const { object } of wanted) {
    access.onProgress(`${object.kind.toLowerCase()}/${object.metadata.name} created`);
    const versions = object.spec?.['versions'] as { served?: boolean }[] | undefined;
    const resource = definedResources(object).find((_each, index) => versions?.[index]?.served);
    if (resource) await untilServed(client, resource, clock);
  }
}
