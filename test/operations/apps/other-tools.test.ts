// @module-tag ci
/** Tests repositories that were written for Kustomize with charts, for Fleet, or with the files of other tools. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ConfigMap } from '../../../api/kinds/resources.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { object, settings } from './app-objects.ts';
import { type DeployerRig, deployerRig } from './deployer-rig.ts';

let rig: DeployerRig;
beforeEach(async () => {
  rig = await deployerRig();
  await rig.create();
});
afterEach(() => rig.stop());

async function release(files: Parameters<DeployerRig['git']['push']>[0]) {
  await rig.git.push(files);
  const { phase, message = '', warnings = [] } = (await rig.run()).releases!.at(-1)!;
  return { outcome: `${phase} ${message}`.trim(), warnings };
}
const data = async () => (await rig.client.get(ConfigMap, { namespace: 'default', name: 'settings' })).data;

describe("Kustomize's helmCharts", needs(program('kustomize'), program('helm')), () => {
  const chart = {
    'charts/shop/Chart.yaml': 'apiVersion: v2\nname: shop\nversion: 1.0.0\n',
    'charts/shop/values.yaml': 'level: info\n',
    'charts/shop/templates/settings.yaml': settings({
      level: '{{ .Values.level }}',
      in: '{{ .Release.Namespace }}',
    }),
    'charts/shop/templates/test.yaml': `apiVersion: v1\nkind: Pod\nmetadata: {name: test, annotations: {helm.sh/hook: test}}\n`,
  };

  // Public case 80
  test('are rendered with their values, and without their tests', async () => {
    const helmCharts = [{ name: 'shop', releaseName: 'shop', valuesInline: { level: 'debug' } }];
    expect((await release({ ...chart, 'kustomization.yaml': { helmCharts } })).outcome).toBe('Succeeded');
    expect(await data()).toEqual({ level: 'debug', in: 'default' });
    expect((await rig.read()).status.objects?.map(({ kind }) => kind)).toEqual(['ConfigMap']);
  });

  test('need no values.yaml', async () => {
    const files = {
      'charts/shop/Chart.yaml': { apiVersion: 'v2', name: 'shop', version: '1.0.0' },
      'charts/shop/templates/settings.yaml': settings({ level: 'info' }),
      'kustomization.yaml': { helmCharts: [{ name: 'shop', releaseName: 'shop' }] },
    };
    expect([(await release(files)).outcome, await data()]).toEqual(['Succeeded', { level: 'info' }]);
  });

  test('cannot pass options to Helm, or use a folder outside the repository', async () => {
    const option = { helmCharts: [{ name: 'shop', releaseName: '--post-renderer=./run' }] };
    expect((await release({ ...chart, 'kustomization.yaml': option })).outcome).toMatch(
      /^Rejected .*the option --post-renderer=.\/run is not allowed/,
    );
    const outside = {
      helmGlobals: { chartHome: '..' },
      helmCharts: [{ name: 'x', repo: 'http://127.0.0.1:1' }],
    };
    expect((await release({ 'kustomization.yaml': outside })).outcome).toMatch(
      /^Rejected .* is outside the repository/,
    );
  });
});

// Public case 83
test('the files of other tools among the manifests are skipped with a warning', async () => {
  const { outcome, warnings } = await release({
    'settings.yaml': settings({ level: 'info' }),
    'fleet.yaml': 'defaultNamespace: shop\n',
    'docs/mkdocs.yml': 'site_name: Shop\n',
    'renovate.json': { extends: ['config:recommended'] },
  });
  expect(outcome).toBe('Succeeded');
  expect(warnings).toEqual([
    expect.stringMatching(/^docs\/mkdocs\.yml is skipped/),
    expect.stringMatching(/^fleet\.yaml is skipped.*defaultNamespace.* go into the application's/),
    expect.stringMatching(/^renovate\.json is skipped/),
  ]);
  expect(await data()).toEqual({ level: 'info' });
});

test('a damaged manifest, or a file that would change what is deployed, rejects the commit and prunes nothing', async () => {
  await release({
    'other.json': object('v1', 'ConfigMap', 'other'),
    'settings.yaml': settings({ level: 'info' }),
  });
  for (const text of [
    'apiVersion: v1\nmetadata: {name: settings}\n',
    'apiversion: v1\nKind: ConfigMap\nmetdata: {name: settings}\n',
    'data: {level: info}\n',
    'apiVersion v1 kind ConfigMap\n',
    'x:\n  apiVersion: v1\n  kind: ConfigMap\n  metadata: {name: settings}\n',
    'note: first\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}}\n',
  ])
    expect((await release({ 'settings.yaml': text })).outcome).toMatch(/^Rejected settings\.yaml:1:/);
  expect(
    (await release({ 'settings.yaml': settings({}), 'fleet.yaml': 'helm: {chart: redis}\n' })).outcome,
  ).toMatch(/^Rejected fleet\.yaml: Gantry does not follow Fleet's helm.*spec\.source\.paths/);
  expect(
    (await release({ 'fleet.yaml': undefined, 'live/kustomization.yaml': 'namePrefix: live-\n' })).outcome,
  ).toMatch(/^Rejected live\/kustomization\.yaml/);
  expect(await data()).toEqual({ level: 'info' });
});
