// @module-tag ci
/**
 * Runs kubectl's kustomize with the configuration in docs/examples/kustomize and the server's OpenAPI schema.
 */

import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { builtinKinds } from '../../api/kinds/registry.ts';
import { ApiDocuments } from '../../api/server/discovery/api-documents.ts';
import { KindTable } from '../../api/server/objects/kind-table.ts';
import { supportedKubectl, supportedKubectlBinaries } from '../kit/kubectl.ts';
import { needs } from '../kit/prerequisites.ts';

const manifests = `
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: web}
spec:
  type: Service
  queue: shop
  template: {spec: {containers: [{name: main, image: web, command: [serve], envFrom: [{configMapRef: {name: settings}}]}]}}
---
apiVersion: gantry.dev/v1
kind: Workflow
metadata: {name: nightly}
spec:
  steps: [{name: one, job: {template: {spec: {containers: [{name: main, image: web, envFrom: [{configMapRef: {name: settings}}]}]}}}}]
---
apiVersion: gantry.dev/v1
kind: Queue
metadata: {name: shop}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
`;

const kustomization = `
resources: [manifests.yaml]
configurations: [gantry.yaml]
openapi: {path: openapi.json}
namePrefix: x-
configMapGenerator: [{name: settings, literals: [a=b], options: {disableNameSuffixHash: true}}]
labels: [{pairs: {team: x}, includeSelectors: true}]
images: [{name: web, newTag: "2"}]
replicas: [{name: web, count: 2}]
patches:
  - patch: |
      {apiVersion: gantry.dev/v1, kind: Job, metadata: {name: web},
       spec: {template: {spec: {containers: [{name: main, env: [{name: A, value: b}]}]}}}}
`;

test('kustomize treats jobs as it treats Deployments', needs(supportedKubectl()), async () => {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-kustomize-'));
  try {
    const configuration = resolve(import.meta.dirname, '../../docs/examples/kustomize/gantry.yaml');
    await copyFile(configuration, join(directory, 'gantry.yaml'));
    await writeFile(join(directory, 'manifests.yaml'), manifests);
    await writeFile(join(directory, 'kustomization.yaml'), kustomization);
    const documents = new ApiDocuments(new KindTable(builtinKinds));
    await writeFile(join(directory, 'openapi.json'), documents.at('/openapi/v2', undefined)!.body);
    const { stdout } = await execa(supportedKubectlBinaries().at(-1)!, ['kustomize', directory]);
    const objects = parseAllDocuments(stdout).map((document) => document.toJS());
    const specOf = (kind: string) => objects.find((object) => object.kind === kind).spec;
    const settings = { envFrom: [{ configMapRef: { name: 'x-settings' } }], image: 'web:2' };
    expect(specOf('Job')).toMatchObject({
      replicas: 2,
      queue: 'x-shop',
      template: {
        metadata: { labels: { team: 'x' } },
        spec: { containers: [{ ...settings, command: ['serve'], env: [{ name: 'A', value: 'b' }] }] },
      },
    });
    expect(specOf('Workflow').steps[0].job.template).toMatchObject({
      metadata: { labels: { team: 'x' } },
      spec: { containers: [settings] },
    });
    expect(specOf('Service').selector).toEqual({ app: 'web', team: 'x' });
  } finally {
    await rm(directory, { recursive: true });
  }
});
