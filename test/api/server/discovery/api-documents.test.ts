// @module-tag ci
import { describe, expect, test } from 'vitest';
import { anyKind } from '../../../../api/kinds/define-kind.ts';
import { jobKind } from '../../../../api/kinds/jobs/job.ts';
import { builtinKinds } from '../../../../api/kinds/registry.ts';
import { ApiDocuments } from '../../../../api/server/discovery/api-documents.ts';
import { KindTable } from '../../../../api/server/objects/kind-table.ts';

const table = new KindTable(builtinKinds);
const documents = new ApiDocuments(table);

// biome-ignore format: one line
const aggregated = (version: string) => `application/json;g=apidiscovery.k8s.io;v=${version};as=APIGroupDiscoveryList,application/json`;

// Untyped JSON, because these tests read the documents as a generic client would.
type Json = Record<string, never>;
const jsonAt = (path: string, accept?: string): Json =>
  JSON.parse(documents.at(path, accept)?.body.toString() ?? 'null');

interface Resource {
  name: string;
  kind: string;
  group?: string;
  verbs: string[];
  shortNames?: string[];
}
const resourcesAt = (path: string): Resource[] =>
  (jsonAt(path) as unknown as { resources: Resource[] }).resources;

describe('legacy discovery', () => {
  test('names the core version, the groups and their versions', () => {
    expect(jsonAt('/api')).toMatchObject({ kind: 'APIVersions', versions: ['v1'] });
    const { groups } = jsonAt('/apis') as unknown as { groups: { name: string }[] };
    expect(groups.map(({ name }) => name)).toEqual([
      'batch',
      'gantry.dev',
      'apps',
      'events.k8s.io',
      'discovery.k8s.io',
      'storage.k8s.io',
      'snapshot.storage.k8s.io',
      'autoscaling',
      'networking.k8s.io',
      'gateway.networking.k8s.io',
      'node.k8s.io',
      'resource.k8s.io',
      'flowcontrol.apiserver.k8s.io',
      'certificates.k8s.io',
      'coordination.k8s.io',
      'scheduling.k8s.io',
      'policy',
      'rbac.authorization.k8s.io',
      'apiextensions.k8s.io',
      'admissionregistration.k8s.io',
      'apiregistration.k8s.io',
      'metrics.k8s.io',
      'authentication.k8s.io',
      'authorization.k8s.io',
    ]);
    expect(jsonAt('/apis/gantry.dev')).toEqual({
      kind: 'APIGroup',
      apiVersion: 'v1',
      name: 'gantry.dev',
      versions: [{ groupVersion: 'gantry.dev/v1', version: 'v1' }],
      preferredVersion: { groupVersion: 'gantry.dev/v1', version: 'v1' },
    });
  });

  test('lists a resource before its subresources', () => {
    const names = resourcesAt('/apis/gantry.dev/v1').map(({ name }) => name);
    expect(names).toEqual([
      'jobs',
      'jobs/status',
      'jobs/scale',
      'jobs/demand',
      'tasks',
      'tasks/status',
      'tasks/attach',
      'tasks/binding',
      'tasks/ephemeralcontainers',
      'tasks/eviction',
      'tasks/exec',
      'tasks/log',
      'tasks/messages',
      'tasks/portforward',
      'tasks/proxy',
      'tasks/resize',
      'cronjobs',
      'cronjobs/status',
      'workflows',
      'workflows/status',
      'workflows/approval',
      'workflows/retry',
      'workflows/stop',
      'workflowtemplates',
      'workflowtemplates/status',
      'cronworkflows',
      'cronworkflows/status',
      'backfills',
      'backfills/status',
      'applications',
      'applications/status',
      'fleetdeployments',
      'fleetdeployments/status',
      'fleetdeployments/scale',
      'queues',
      'queues/status',
      'nodepools',
      'nodepools/status',
      'nodepools/scale',
      'nodemaintenances',
      'nodemaintenances/status',
      'nodehealthchecks',
      'nodehealthchecks/status',
      'reservations',
      'reservations/status',
      'probes',
      'probes/status',
      'memberclusters',
      'memberclusters/status',
      'backuptargets',
      'backuptargets/status',
      'volumebackups',
      'volumebackups/status',
      'volumebackupschedules',
      'volumebackupschedules/status',
      'volumerestores',
      'volumerestores/status',
      'volumemoves',
      'volumemoves/status',
      'uploads',
      'imagepolicies',
      'storedimages',
      'frameworks',
      'frameworks/status',
      'offers',
      'plans',
      'transactions',
    ]);
    const jobs = resourcesAt('/apis/gantry.dev/v1').filter(({ name }) => name.startsWith('jobs'));
    expect(jobs[0]).toMatchObject({
      kind: 'Job',
      shortNames: ['gj'],
      verbs: expect.arrayContaining(['watch']),
    });
    expect(jobs[2]).toMatchObject({ kind: 'Scale', group: 'autoscaling', verbs: ['get', 'patch', 'update'] });
  });

  test.each([
    '/apis/nope',
    '/apis/gantry.dev/v2',
    '/api/v2',
    '/apis/',
    '/openapi/v3/apis/nope/v1',
    '/openapi',
  ])('serves nothing at %s', (path) => {
    expect(documents.at(path, undefined)).toBeUndefined();
  });
});

test('the root document lists the available paths', () => {
  const { paths } = jsonAt('/') as unknown as { paths: string[] };
  expect(paths).toEqual(expect.arrayContaining(['/api/v1', '/apis/gantry.dev/v1', '/openapi/v3']));
});

describe('aggregated discovery', () => {
  test.each(['v2', 'v2beta1'])(
    'returns all groups in one document (%s), with the requested content type',
    (version) => {
      const document = documents.at('/apis', aggregated(version));
      expect(document?.contentType).toBe(
        `application/json;g=apidiscovery.k8s.io;v=${version};as=APIGroupDiscoveryList`,
      );
      const body = JSON.parse(document?.body.toString() ?? '');
      expect(body.apiVersion).toBe(`apidiscovery.k8s.io/${version}`);
      // `batch` comes before `gantry.dev`, because kubectl resolves "jobs" to the first group that has them.
      expect(body.items[0].metadata.name).toBe('batch');
      expect(body.items[1].versions[0].resources[0]).toEqual({
        resource: 'jobs',
        responseKind: { group: 'gantry.dev', version: 'v1', kind: 'Job' },
        scope: 'Namespaced',
        singularResource: 'job',
        verbs: ['create', 'delete', 'deletecollection', 'get', 'list', 'patch', 'update', 'watch'],
        shortNames: ['gj'],
        categories: ['all', 'gantry'],
        subresources: [
          {
            subresource: 'status',
            responseKind: { group: 'gantry.dev', version: 'v1', kind: 'Job' },
            verbs: ['get', 'patch', 'update'],
          },
          {
            subresource: 'scale',
            responseKind: { group: 'autoscaling', version: 'v1', kind: 'Scale' },
            verbs: ['get', 'patch', 'update'],
          },
          {
            subresource: 'demand',
            responseKind: { group: 'gantry.dev', version: 'v1', kind: 'Job' },
            verbs: ['create'],
          },
        ],
      });
    },
  );

  test('has the core group alone under /api', () => {
    const { items } = jsonAt('/api', aggregated('v2')) as unknown as {
      items: { metadata: { name: string } }[];
    };
    expect(items.map(({ metadata }) => metadata.name)).toEqual(['']);
  });
});

describe('OpenAPI', () => {
  test('version 3 has an index of documents whose URLs contain a content hash', () => {
    const { paths } = jsonAt('/openapi/v3') as unknown as {
      paths: Record<string, { serverRelativeURL: string }>;
    };
    expect(Object.keys(paths)).toEqual([
      'apis/batch/v1',
      'apis/gantry.dev/v1',
      'apis/apps/v1',
      'api/v1',
      'apis/events.k8s.io/v1',
      'apis/discovery.k8s.io/v1',
      'apis/storage.k8s.io/v1',
      'apis/snapshot.storage.k8s.io/v1',
      'apis/autoscaling/v2',
      'apis/autoscaling/v1',
      'apis/networking.k8s.io/v1',
      ...['v1', 'v1beta1', 'v1alpha3', 'v1alpha2'].map(
        (version) => `apis/gateway.networking.k8s.io/${version}`,
      ),
      'apis/node.k8s.io/v1',
      'apis/resource.k8s.io/v1',
      'apis/flowcontrol.apiserver.k8s.io/v1',
      'apis/certificates.k8s.io/v1',
      'apis/coordination.k8s.io/v1',
      'apis/scheduling.k8s.io/v1',
      'apis/policy/v1',
      'apis/rbac.authorization.k8s.io/v1',
      'apis/apiextensions.k8s.io/v1',
      'apis/admissionregistration.k8s.io/v1',
      'apis/admissionregistration.k8s.io/v1beta1',
      'apis/admissionregistration.k8s.io/v1alpha1',
      'apis/apiregistration.k8s.io/v1',
      'apis/metrics.k8s.io/v1beta1',
      'apis/authentication.k8s.io/v1',
      'apis/authentication.k8s.io/v1beta1',
      'apis/authorization.k8s.io/v1',
    ]);
    expect(paths['apis/gantry.dev/v1']?.serverRelativeURL).toMatch(
      /^\/openapi\/v3\/apis\/gantry\.dev\/v1\?hash=[0-9A-F]{64}$/,
    );
  });

  test('version 3 describes a kind with everything that kubectl needs', () => {
    const document = jsonAt('/openapi/v3/apis/gantry.dev/v1') as unknown as {
      openapi: string;
      paths: Record<string, Record<string, Record<string, never>>>;
      components: { schemas: Record<string, { properties: Record<string, object> }> };
    };
    expect(document.openapi).toBe('3.0.0');
    const job = document.components.schemas['dev.gantry.v1.Job'];
    expect(job).toMatchObject({
      type: 'object',
      'x-kubernetes-group-version-kind': [{ group: 'gantry.dev', version: 'v1', kind: 'Job' }],
      properties: {
        metadata: {
          allOf: [{ $ref: '#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta' }],
        },
        spec: { properties: { type: { enum: ['Service', 'PerNode', 'Batch'] } } },
      },
    });
    const post = document.paths['/apis/gantry.dev/v1/namespaces/{namespace}/jobs']?.['post'] as unknown as {
      parameters: { name: string }[];
    };
    expect(post.parameters.map(({ name }) => name)).toEqual(['dryRun', 'fieldManager', 'fieldValidation']);
    const patch = document.paths['/apis/gantry.dev/v1/namespaces/{namespace}/jobs/{name}']?.['patch'];
    expect(patch).toMatchObject({
      'x-kubernetes-action': 'patch',
      'x-kubernetes-group-version-kind': { group: 'gantry.dev', version: 'v1', kind: 'Job' },
    });
    expect(JSON.stringify(patch)).toContain('application/strategic-merge-patch+json');
  });

  test.each([
    ['apis/authentication.k8s.io/v1', 'tokenreviews', 'authentication.v1.TokenReview', ['post']],
    [
      'apis/apps/v1',
      'namespaces/{namespace}/deployments/{name}/scale',
      'autoscaling.v1.Scale',
      ['get', 'put', 'patch'],
    ],
    [
      'api/v1',
      'namespaces/{namespace}/serviceaccounts/{name}/token',
      'authentication.v1.TokenRequest',
      ['post'],
    ],
    ['api/v1', 'namespaces/{namespace}/pods/{name}/eviction', 'policy.v1.Eviction', ['post']],
    ['api/v1', 'namespaces/{namespace}/bindings', 'core.v1.Binding', ['post']],
    ['api/v1', 'namespaces', 'core.v1.Namespace', ['get', 'post']],
  ])('version 3 of %s describes %s', (root, path, name, methods) => {
    const { paths, components } = JSON.parse(documents.at(`/openapi/v3/${root}`, undefined)!.body.toString());
    expect(Object.keys(paths[`/${root}/${path}`])).toEqual([...methods, 'parameters']);
    expect(components.schemas).toHaveProperty([`io.k8s.api.${name}`, 'description']);
  });

  test('version 3 has no dangling references', () => {
    for (const path of ['api/v1', 'apis/gantry.dev/v1', 'apis/coordination.k8s.io/v1']) {
      const text = documents.at(`/openapi/v3/${path}`, undefined)?.body.toString() ?? '';
      const { schemas } = JSON.parse(text).components;
      for (const [, name] of text.matchAll(/"#\/components\/schemas\/([^"]+)"/g))
        expect(Object.keys(schemas)).toContain(name);
    }
  });

  test('version 2 is JSON unless the client requests protobuf', () => {
    const { body, contentType } = documents.at('/openapi/v2', 'application/json, */*')!;
    expect(contentType).toBe('application/json');
    const { swagger, definitions } = JSON.parse(body.toString());
    expect(swagger).toBe('2.0');
    expect(body.toString()).not.toContain('"allOf"');
    for (const [, name] of body.toString().matchAll(/"#\/definitions\/([^"]+)"/g))
      expect(Object.keys(definitions)).toContain(name);
  });

  test('version 2 is a protobuf document under a type Go can parse', () => {
    const document = documents.at(
      '/openapi/v2',
      'application/com.github.proto-openapi.spec.v2@v1.0+protobuf',
    );
    expect(document?.contentType).toBe('application/com.github.proto-openapi.spec.v2.v1.0+protobuf');
    expect(document?.body.subarray(0, 5)).toEqual(Buffer.from('\x0a\x032.0'));
    expect(document?.body.includes('dev.gantry.v1.Job')).toBe(true);
    // Older kubectl versions refuse a dry run unless a query parameter has this name (field 4) and type (field 6).
    expect(document?.body.includes('\x22\x06dryRun\x32\x06string')).toBe(true);
  });

  test.each([undefined, '*/*', 'application/json'])(
    'version 2 is JSON for a client that accepts %s',
    (accept) => {
      expect(documents.at('/openapi/v2', accept)?.contentType).toBe('application/json');
      const { swagger, paths, definitions } = jsonAt('/openapi/v2', accept) as unknown as Record<
        'swagger' | 'paths' | 'definitions',
        Record<string, { post: { parameters: object[] } }>
      >;
      expect(swagger).toBe('2.0');
      expect(definitions).toHaveProperty(['dev.gantry.v1.Job', 'properties', 'spec']);
      expect(paths?.['/api/v1/namespaces/{namespace}/configmaps']?.post.parameters.at(-1)).toEqual({
        name: 'body',
        in: 'body',
        required: true,
        schema: { $ref: '#/definitions/io.k8s.api.core.v1.ConfigMap' },
      });
      for (const [, name] of JSON.stringify([paths, definitions]).matchAll(/"#\/definitions\/([^"]+)"/g))
        expect(definitions).toHaveProperty([name!]);
    },
  );
});

describe('documents', () => {
  test('are cached, and rebuilt when the kinds change', () => {
    const own = new KindTable(builtinKinds.filter((kind) => kind !== anyKind(jobKind)));
    const ownDocuments = new ApiDocuments(own);
    const before = ownDocuments.at('/apis/gantry.dev/v1', undefined);
    expect(ownDocuments.at('/apis/gantry.dev/v1', 'application/json')?.body).toBe(before?.body);
    own.put(anyKind(jobKind));
    const after = ownDocuments.at('/apis/gantry.dev/v1', undefined);
    expect(after?.etag).not.toBe(before?.etag);
    expect(after?.body.toString()).toContain('"jobs"');
  });
});
