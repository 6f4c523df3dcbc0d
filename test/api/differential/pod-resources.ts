/** Compares how the servers treat Pod-level resources, in the combinations that the generator rarely reaches. */
import type { Json, Response, Server } from './servers.ts';

type Amounts = Record<string, string>;
type Resources = { requests?: Amounts; limits?: Amounts };

const asks = (requests: Amounts): Resources => ({ requests });
const upTo = (limits: Amounts): Resources => ({ limits });

function podSpec(resources: object | undefined, containers: Resources[] = [{}, {}], more = {}): Json {
  const named = containers.map((own, at) => ({ name: `c${at}`, image: 'busybox', resources: own }));
  return { resources, containers: named, ...more };
}

const init = (name: string, resources: Resources, restartPolicy?: string): Json => ({
  name,
  image: 'busybox',
  resources,
  restartPolicy,
});

const both = { cpu: '1', memory: '1Gi' };
const pages = (amount: string): Amounts => ({ memory: '64Mi', 'hugepages-2Mi': amount });

const specs: Record<string, Json> = {
  'limits only': podSpec(upTo(both)),
  'requests only': podSpec(asks({ memory: '1Gi' }), [upTo(both)]),
  'one limit': podSpec(upTo({ memory: '1Gi' }), [asks({ cpu: '100m' }), asks({ cpu: '0.2' })]),
  'requests of containers': podSpec(upTo(both), [asks({ memory: '100M' }), upTo({ memory: '1Mi' })]),
  'init containers': podSpec(upTo(both), [asks({ cpu: '100m' })], {
    initContainers: [init('side', asks({ cpu: '200m' }), 'Always'), init('once', asks({ cpu: '500m' }))],
  }),
  'a higher limit of an init container': podSpec(upTo(both), [{}], {
    initContainers: [init('once', { requests: { cpu: '1' }, limits: { cpu: '2' } })],
  }),
  'limits that add up to more': podSpec({ requests: { cpu: '1' }, limits: { cpu: '1' } }, [
    { requests: { cpu: '0' }, limits: { cpu: '1' } },
    { requests: { cpu: '0' }, limits: { cpu: '1' } },
  ]),
  zero: podSpec(asks({ memory: '0' }), [asks({ cpu: '1' })]),
  'huge pages of containers': podSpec(asks({ cpu: '1' }), [upTo(pages('2Mi')), upTo(pages('4Mi'))]),
  'more huge pages than the containers': podSpec(upTo(pages('8Mi')), [upTo(pages('2Mi'))]),
  'too few huge pages': podSpec(upTo(pages('2Mi')), [upTo(pages('4Mi'))]),
  'too small a request': podSpec(asks({ cpu: '1' }), [asks({ cpu: '600m' }), asks({ cpu: '600m' })]),
  'too small a limit': podSpec(upTo({ cpu: '1' }), [asks({ cpu: '600m' }), asks({ cpu: '600m' })]),
  'a higher limit of a container': podSpec(upTo(both), [{ requests: { cpu: '1' }, limits: { cpu: '2' } }]),
  'a request above the limit': podSpec({ requests: { memory: '2Gi' }, limits: { memory: '1Gi' } }),
  'another resource': podSpec(asks({ 'ephemeral-storage': '1Gi' })),
  claims: podSpec({ ...upTo(both), claims: [{ name: 'gpu' }] }, [{}], {
    resourceClaims: [{ name: 'gpu', resourceClaimName: 'gpu' }],
  }),
  windows: podSpec(upTo(both), [{}], { os: { name: 'windows' } }),
};

const limitRange = {
  limits: [
    { type: 'Container', defaultRequest: { cpu: '100m', memory: '100Mi' } },
    { type: 'Pod', max: { memory: '1Gi' } },
  ],
};
const rangeSpecs: Record<string, Json> = {
  within: podSpec(upTo({ memory: '1Gi' })),
  above: podSpec(upTo({ memory: '2Gi' })),
  'below the defaults': podSpec(upTo({ memory: '150Mi' })),
};

const hard = { 'requests.memory': '1Gi', 'limits.memory': '2Gi', 'limits.cpu': '2' };
const quotaSpecs: Record<string, Json> = {
  above: podSpec({ requests: { memory: '1500Mi' }, limits: { memory: '3Gi' } }),
  'without a limit': podSpec(asks({ memory: '1Gi' })),
};

function outcomeOf({ status, body }: Response): Json {
  if (status < 300) return { status, resources: body.spec.resources, qosClass: body.status.qosClass };
  if (status !== 422) return { status, message: body.message };
  // Kubernetes names no field when it refuses a resize.
  const texts = body.details.causes.map(
    ({ field, message }: Json) => `${field.replace(/^\[\]$/, 'spec')}: ${message}`,
  );
  return { status, causes: texts.sort() };
}

/** Returns the server's response to each case, by the case's name. */
export async function podResourceOutcomes(server: Server): Promise<Record<string, Json>> {
  const outcomes: Record<string, Json> = {};
  const post = (path: string, name: string, fields: object = {}): Promise<Response> =>
    server.send({ method: 'POST', path: `/api/v1/${path}`, body: { metadata: { name }, ...fields } });
  const patch = (path: string, body: object): Promise<Response> =>
    server.send({
      method: 'PATCH',
      path: `/api/v1/namespaces/${path}`,
      contentType: 'application/strategic-merge-patch+json',
      body,
    });
  const createPods = async (namespace: string, cases: Record<string, Json>): Promise<void> => {
    await post(`namespaces/${namespace}/serviceaccounts`, 'default');
    for (const [name, spec] of Object.entries(cases)) {
      const response = await post(`namespaces/${namespace}/pods`, name.replaceAll(' ', '-'), { spec });
      outcomes[`${namespace}: ${name}`] = outcomeOf(response);
    }
  };
  for (const namespace of ['shared', 'ranged', 'capped']) await post('namespaces', namespace);
  await post('namespaces/ranged/limitranges', 'range', { spec: limitRange });
  await post('namespaces/capped/resourcequotas', 'quota', { spec: { hard } });
  // Kubernetes enforces the status of a quota, and no controller runs that would write it.
  const used = Object.fromEntries(Object.keys(hard).map((name) => [name, '0']));
  await patch('capped/resourcequotas/quota/status', { status: { hard, used } });
  await createPods('shared', { ...specs, plain: podSpec(undefined, [asks({ cpu: '1' })]) });
  await createPods('ranged', rangeSpecs);
  await createPods('capped', quotaSpecs);
  const changes: Record<string, [path: string, spec: object]> = {
    'resize of a container': [
      'one-limit/resize',
      { containers: [{ name: 'c0', resources: asks({ cpu: '50m' }) }] },
    ],
    'resize of the pod': ['one-limit/resize', { resources: upTo({ memory: '2Gi' }) }],
    'resize that adds them': ['plain/resize', { resources: asks({ cpu: '2' }) }],
    'other update': ['one-limit', { activeDeadlineSeconds: 60 }],
  };
  for (const [name, [path, spec]] of Object.entries(changes))
    outcomes[name] = outcomeOf(await patch(`shared/pods/${path}`, { spec }));
  return outcomes;
}
