/**
 * Checks that the server accepts the objects of the Spark example, and that the driver has only the
 * permissions it needs.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { TestServer } from '../api/server/test-server.ts';
import { textOf } from '../structure/source-tree.ts';

const rbac = '/apis/rbac.authorization.k8s.io/v1/namespaces/default';
const pathOf: Record<string, string> = {
  ServiceAccount: '/api/v1/namespaces/default/serviceaccounts',
  Role: `${rbac}/roles`,
  RoleBinding: `${rbac}/rolebindings`,
};
const fileOf = (name: string): string => textOf(`docs/examples/spark/${name}`);

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
  const objects = parseAllDocuments(fileOf('access.yaml')).map((each) => each.toJS());
  expect(objects.map(({ kind }) => kind)).toEqual(Object.keys(pathOf));
  for (const object of objects) {
    const { status, body } = await server.post(`${pathOf[object.kind]}?fieldValidation=Strict`, object);
    expect({ status, message: body.message }).toEqual({ status: 201 });
  }
});
afterAll(() => server.close());

async function mayDriver(verb: string, resource: string, subresource = ''): Promise<boolean> {
  const resourceAttributes = { namespace: 'default', verb, resource, subresource };
  const spec = { user: 'system:serviceaccount:default:spark', resourceAttributes };
  const { body } = await server.post('/apis/authorization.k8s.io/v1/subjectaccessreviews', { spec });
  return body.status.allowed;
}

it("the driver's service account can manage executors but cannot read Secrets or exec", async () => {
  const account = /serviceAccountName\s+(\S+)/.exec(fileOf('spark.conf'))?.[1];
  expect(account).toBe('spark');
  for (const verb of ['create', 'get', 'list', 'watch', 'patch', 'delete', 'deletecollection'])
    for (const resource of ['pods', 'services', 'configmaps', 'persistentvolumeclaims'])
      expect([verb, resource, await mayDriver(verb, resource)]).toEqual([verb, resource, true]);
  expect(await mayDriver('get', 'secrets')).toBe(false);
  expect(await mayDriver('create', 'pods', 'exec')).toBe(false);
});

it('executor pods run in the batch priority band', async () => {
  const template = parse(fileOf('executor.yaml'));
  const containers = [{ name: 'executor', image: 'spark:4.1', args: ['executor'] }];
  const pod = { ...template, metadata: { name: 'pi-exec-1' }, spec: { ...template.spec, containers } };
  const { status, body } = await server.post('/api/v1/namespaces/default/pods?fieldValidation=Strict', pod);
  expect({ status, message: body.message }).toEqual({ status: 201 });
  expect(body.spec.priority).toBe(100_000);
});
