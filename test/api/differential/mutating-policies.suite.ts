/**
 * Gives Gantry and kube-apiserver the same mutating policies, and compares their responses to the same requests.
 * kube-apiserver takes a second to notice a policy, so all of them are created at once, and a label selects one.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../kit/eventually.ts';
import { type HookServer, patches, startHookServer } from '../server/admission/reviews/hook-server.ts';
import {
  apply,
  invalidPolicies,
  type MutationCase,
  mutationCases,
  resources,
  setData,
  widgetSchema,
} from './mutation-cases.ts';
import { bodyMismatches } from './responses.ts';
import { rootPath } from './schemas.ts';
import type { Json, Request, Response, Server, Servers } from './servers.ts';

const group = '/apis/admissionregistration.k8s.io';
const policies = `${group}/v1beta1/mutatingadmissionpolicies`;
const bindings = `${group}/v1beta1/mutatingadmissionpolicybindings`;
const webhooks = `${group}/v1/mutatingwebhookconfigurations`;
const definitions = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const namespace = 'mutated';

/** The last policy that is created. When it applies, the servers know all others, and the schema of Widgets. */
const lastCase: MutationCase = {
  name: 'last',
  resource: 'widgets',
  mutations: [apply('Object{spec: Object.spec{ratio: 0.25}}')],
  shows: '0.25',
};
const cases = [...mutationCases, lastCase];
const idOf = (one: MutationCase): string => `case-${cases.indexOf(one)}`;

function ruleOf({ resource = 'configmaps', update }: Partial<MutationCase>): object {
  const path = update?.subresource ? `${resource}/${update.subresource}` : resource;
  return {
    apiGroups: ['*'],
    apiVersions: ['*'],
    resources: [path],
    operations: [update ? 'UPDATE' : 'CREATE'],
  };
}

/** A Scale has no labels, so an update is selected by the object's name. */
function matchOf(one: MutationCase): object {
  return one.update
    ? { resourceRules: [{ ...ruleOf(one), resourceNames: [idOf(one)] }] }
    : { resourceRules: [ruleOf(one)], objectSelector: { matchLabels: { case: idOf(one) } } };
}

function creation(one: MutationCase, query = ''): Request {
  const { resource = 'configmaps', object = {} } = one;
  const { metadata = { name: idOf(one) }, ...fields } = object;
  const body = { ...resources[resource], ...fields, metadata: { ...metadata, labels: { case: idOf(one) } } };
  return {
    method: 'POST',
    path: `${rootPath(body.apiVersion)}/namespaces/${namespace}/${resource}${query}`,
    body,
  };
}

async function create(server: Server, path: string, name: string, fields: object = {}): Promise<void> {
  const { status, body } = await server.send({
    method: 'POST',
    path,
    body: { metadata: { name }, ...fields },
  });
  expect(status, JSON.stringify(body)).toBe(201);
}

async function prepare(server: Server, hooks: HookServer): Promise<void> {
  const labels = { team: 'red', 'pod-security.kubernetes.io/enforce': 'privileged' };
  await create(server, '/api/v1/namespaces', namespace, { metadata: { name: namespace, labels } });
  const inNamespace = `/api/v1/namespaces/${namespace}`;
  await server.send({
    method: 'POST',
    path: `${inNamespace}/serviceaccounts`,
    body: { metadata: { name: 'default' } },
  });
  for (const name of ['one', 'two'])
    await create(server, `${inNamespace}/configmaps`, name, {
      metadata: { name, labels: { parameter: 'yes' } },
      data: { value: name },
    });
  const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: widgetSchema } }];
  await create(server, definitions, 'widgets.example.com', {
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'widgets', kind: 'Widget' },
      versions,
    },
  });
  for (const one of cases) {
    const spec = {
      matchConstraints: { resourceRules: [ruleOf(one)] },
      reinvocationPolicy: 'Never',
      mutations: one.mutations,
    };
    // Kubernetes reports an unknown paramKind before it looks at the binding.
    const matchConstraints = one.policy && 'paramKind' in one.policy ? matchOf(one) : spec.matchConstraints;
    await create(server, policies, idOf(one), { spec: { ...spec, matchConstraints, ...one.policy } });
    await create(server, bindings, idOf(one), {
      spec: { policyName: idOf(one), matchResources: matchOf(one), ...one.binding },
    });
    if (one.webhooks)
      await create(server, webhooks, idOf(one), {
        webhooks: one.webhooks.map((path) => webhookOf(one, path, hooks)),
      });
  }
  await eventually('the policies apply', async () =>
    (await server.send(creation(lastCase, '?dryRun=All'))).bytes.includes(lastCase.shows),
  );
}

function webhookOf(one: MutationCase, path: string, { url, caBundle }: HookServer): object {
  return {
    name: `${path}.example.com`,
    clientConfig: { url: `${url}/${path}`, caBundle },
    rules: [ruleOf(one)],
    objectSelector: { matchLabels: { case: idOf(one) } },
    reinvocationPolicy: 'IfNeeded',
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
  };
}

const appends =
  (text: string): ReturnType<typeof patches> =>
  (review, ...rest) =>
    patches({ op: 'add', path: '/data/a', value: review.request.object.data.a + text })(review, ...rest);

async function responseTo(server: Server, one: MutationCase): Promise<Response> {
  const request = creation(one);
  const created = await server.send(request);
  if (!one.update) return created;
  const { subresource, body } = one.update;
  const path = [request.path, idOf(one), subresource].filter(Boolean).join('/');
  return server.send({ method: 'PATCH', path, body, contentType: 'application/merge-patch+json' });
}

/** The differences that tolerated.ts explains, and that exist without any policy. */
const isUsual = ({ at, gantry }: { at: string; gantry: Json }): boolean =>
  /^metadata\.generation$|managedFields\.[^.]*\/Update\//.test(at) ||
  gantry === 'kube-api-access-gantry' ||
  gantry === 3600;

/** Gantry does not store the token volume and its mounts, and always shows them last. */
function withTokenLast(value: Json): Json {
  const isToken = (item: Json): number => Number(/^kube-api-access-/.test(item?.name));
  return JSON.parse(JSON.stringify(value), (_key, member) =>
    Array.isArray(member) ? member.sort((one, other) => isToken(one) - isToken(other)) : member,
  );
}

/** Only Gantry names the policies in a validation error. */
const policyNote = / \(the object was changed by the mutating admission policy case-\d+\)$/;

function expectSame([kubernetes, gantry]: Response[], hasOwnWords = false): void {
  expect(gantry!.status, `${gantry!.bytes}\nKubernetes: ${kubernetes!.bytes}`).toBe(kubernetes!.status);
  if (kubernetes!.status === 500) return;
  const startOf = (message: string): string | undefined => /^policy .*? denied request: /.exec(message)?.[0];
  const isExcused = ({ at, kubernetes, gantry }: Json): boolean =>
    at.endsWith('message') &&
    (gantry?.replace(policyNote, '') === kubernetes ||
      (hasOwnWords && startOf(kubernetes) === startOf(gantry)));
  const mismatches = bodyMismatches(withTokenLast(kubernetes!.body), gantry!.body);
  expect(mismatches.filter((one) => !isUsual(one) && !isExcused(one))).toEqual([]);
}

export function compareMutatingPolicies(servers: () => Servers): void {
  const onBoth = <T>(action: (server: Server) => Promise<T>): Promise<T[]> =>
    Promise.all([action(servers().kubernetes), action(servers().gantry)]);

  describe('with mutating policies', () => {
    let hooks: HookServer;
    beforeAll(async () => {
      hooks = await startHookServer({ x: appends('x'), y: appends('y') });
      await onBoth((server) => prepare(server, hooks));
    });
    afterAll(async () => {
      for (const path of [bindings, policies, webhooks, `${definitions}/widgets.example.com`])
        await onBoth((server) => server.send({ method: 'DELETE', path }));
      await hooks.close();
      await eventually('the CRD is deleted', async () =>
        (await onBoth((server) => server.get(`${definitions}/widgets.example.com`))).every(
          ({ status }) => status === 404,
        ),
      );
    });

    it.for(mutationCases.map((one) => [one.name, one] as const))('%s', async ([, one]) => {
      const responses = await onBoth((server) => responseTo(server, one));
      expect(responses[0]!.bytes.toString()).toContain(one.shows);
      expectSame(responses, one.hasOwnWords);
    });

    it('a dry run shows the mutation and stores nothing', async () => {
      const request = creation(lastCase, '?dryRun=All');
      expectSame(await onBoth((server) => server.send(request)));
      const stored = await servers().gantry.get(request.path.replace(/\?.*/, `/${idOf(lastCase)}`));
      expect(stored.status).toBe(404);
    });

    it('the fields that a mutation adds to an apply have no owner', async () => {
      const { path, body } = creation(cases[0]!);
      const metadata = { name: 'applied', labels: { case: idOf(cases[0]!) } };
      const responses = await onBoth((server) =>
        server.send({
          method: 'PATCH',
          path: `${path}/applied?fieldManager=test`,
          body: { ...(body as object), metadata },
          contentType: 'application/apply-patch+yaml',
        }),
      );
      expect(responses[1]!.body.data).toEqual({ a: '1', b: '2' });
      expectSame(responses);
    });

    it.for(invalidPolicies)('a policy with %s is refused', async ([, change, hasOwnWords]) => {
      const valid = {
        matchConstraints: { resourceRules: [ruleOf({})] },
        reinvocationPolicy: 'Never',
        mutations: [setData('a', '"b"')],
      };
      const body = { metadata: { name: 'invalid' }, spec: { ...valid, ...change } };
      const responses = await onBoth((server) =>
        server.send({ method: 'POST', path: `${policies}?dryRun=All`, body }),
      );
      expect(responses[0]!.status).toBe(422);
      expectSame(responses, hasOwnWords);
    });

    it.for(['v1beta1', 'v1alpha1'])('%s has the same defaults and table for a binding', async (version) => {
      const path = bindings.replace('v1beta1', version);
      const body = { metadata: { name: 'unused' }, spec: { policyName: 'none', paramRef: { name: 'one' } } };
      expectSame(await onBoth((server) => server.send({ method: 'POST', path: `${path}?dryRun=All`, body })));
      expectSame(await onBoth((server) => server.get(`${path}/case-0`)));
      const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
      for (const collection of [path, policies.replace('v1beta1', version)]) {
        const [kubernetes, gantry] = await onBoth(async (server) => {
          const { body: table } = await server.send({ method: 'GET', path: `${collection}/case-0`, accept });
          return [table.columnDefinitions.map(({ name }: Json) => name), table.rows[0].cells.slice(0, -1)];
        });
        expect(gantry).toEqual(kubernetes);
      }
    });
  });
}
