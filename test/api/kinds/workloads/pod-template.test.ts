/**
 * Checks that a workload with an invalid pod template is rejected with the same messages as in kube-apiserver
 * 1.34.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { TestServer } from '../../server/test-server.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.close());

const main = { name: 'main', image: 'busybox' };
const labels = { app: 'web' };
const plurals = ['deployments', 'daemonsets', 'replicasets'] as const;

const draftOf = (container: object, spec: object = {}) => ({
  metadata: { name: 'web' },
  spec: {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers: [{ ...main, ...container }], ...spec } },
  },
});
const path = (plural: string) => `/apis/apps/v1/namespaces/default/${plural}`;
const causesOf = async (plural: string, draft: object): Promise<string[]> => {
  const { body } = await server.post(`${path(plural)}?dryRun=All`, draft);
  return (body.details?.causes ?? []).map(
    ({ field, message }: { field: string; message: string }) => `${field}: ${message}`,
  );
};

describe.each(plurals)('the pod template of %s', (plural) => {
  it.each([
    [{ volumeMounts: [{ name: 'data', mountPath: '/data' }] }, 'volumeMounts[0].name: Not found: "data"'],
    [
      { resources: { requests: { cpu: '2' }, limits: { cpu: '1' } } },
      'resources.requests: Invalid value: "2": must be less than or equal to cpu limit of 1',
    ],
    [{ livenessProbe: { periodSeconds: 3 } }, 'livenessProbe: Required value: must specify a handler type'],
  ])('with %j is rejected', async (container, cause) => {
    expect(await causesOf(plural, draftOf(container))).toEqual([`spec.template.spec.containers[0].${cause}`]);
  });

  it('may use anything that Kubernetes accepts, even if no Gantry node supports it', async () => {
    const volumes = [{ name: 'sys', hostPath: { path: '/sys' } }];
    const container = { workingDir: 'here', volumeMounts: [{ name: 'sys', mountPath: '/sys' }] };
    expect(await causesOf(plural, draftOf(container, { volumes }))).toEqual([]);
  });
});
