import { expect, it } from 'vitest';
import { listsHost } from '../../../lib/outbound/route.ts';
import { type Start, variablesOf } from '../../../nodeagent/hooks/hook.ts';
import { proxyHook } from '../../../nodeagent/hooks/proxy.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';
import { service } from '../dns/names.ts';

const [open, withLogin] = ['http://proxy.test:3128', 'http://alice:s3cret@proxy.test:3128'];
const containers = {
  builder: { command: ['gantry-build'] },
  deployer: { command: ['gantry-deploy', 'shop'] },
  namesake: { image: 'shop', command: ['gantry-build'] },
  script: { command: ['sh'] },
};

async function prepare({
  shareProxy = 'all',
  proxy = open,
  container = {},
  env = [] as string[],
  namespace = 'default',
}) {
  const events: string[] = [];
  const start = {
    node: {
      name: 'n1',
      address: '10.0.0.1',
      resolution: { zone: 'dev' },
      outbound: { shareProxy, variables: { HTTPS_PROXY: proxy, NO_PROXY: '.corp.test, 10.244.0.0/16' } },
      linkedServices: (of: string) => (of === 'default' ? [service('web', { clusterIP: '10.96.0.7' })] : []),
    },
    record: record(task({ metadata: { namespace } })),
    container,
    spec: { env, networkNamespace: {} },
    onEvent: (...words: string[]) => events.push(words.join(' ')),
  } as unknown as Start;
  await proxyHook(start);
  return { variables: variablesOf(start), events };
}

it.each([
  ['none', open, []],
  ['auto', open, ['builder', 'deployer']],
  ['auto', withLogin, []],
  ['builds', withLogin, ['builder', 'deployer']],
  ['all', withLogin, Object.keys(containers)],
])('--share-proxy=%s gives %s to %j', async (shareProxy, proxy, expected: string[]) => {
  for (const [name, container] of Object.entries(containers)) {
    const { variables } = await prepare({ shareProxy, proxy, container });
    const value = expected.includes(name) ? proxy : undefined;
    expect([variables['HTTPS_PROXY'], variables['https_proxy']], name).toEqual([value, value]);
  }
});

it.each([
  [withLogin, 'share-proxy=builds'],
  ['127.0.0.1:3128', 'loopback'],
])('a builder learns why it does not get %s, and not the login', async (proxy, cause) => {
  const result = await prepare({ shareProxy: 'auto', proxy, container: containers.builder });
  const message = expect.stringContaining(cause);
  expect(result).toEqual({ variables: { GANTRY_PROXY_PROBLEM: message }, events: [message] });
  expect(JSON.stringify(result)).not.toMatch(/alice|s3cret/);
});

it.each(['HTTPS_PROXY=', 'http_proxy=', 'HTTP_PROXY=http://own'])(
  'a container with %s gets nothing',
  async (entry) => {
    expect((await prepare({ env: [entry] })).variables).toEqual(Object.fromEntries([entry.split('=')]));
  },
);

it("Gantry's own tasks get nothing", async () => {
  expect((await prepare({ namespace: 'kube-system' })).variables).toEqual({});
});

it('the URL gets its scheme and port, and other variables keep their values', async () => {
  expect((await prepare({ proxy: 'proxy.test', env: ['A=b=c\nd'] })).variables).toMatchObject({
    HTTPS_PROXY: 'http://proxy.test:80',
    A: 'b=c\nd',
  });
});

it("NO_PROXY has the task's own entries, the node's, and the cluster's names", async () => {
  const { variables } = await prepare({ env: ['no_proxy=own.test'] });
  const direct =
    'own.test a.corp.test 10.244.1.2 localhost 10.0.0.1 web web.default 10.96.0.7 db.team.svc 0.db.team.task.dev'.split(
      ' ',
    );
  const hosts = [...direct, 'go.dev', 'www.test'];
  expect(hosts.filter((host) => listsHost(variables['no_proxy'], { host, port: 80 }))).toEqual(direct);
  expect((await prepare({ env: ['NO_PROXY=*'] })).variables['no_proxy']).toBe('*');
  expect((await prepare({ namespace: 'team' })).variables['NO_PROXY']).not.toMatch(
    /web\.default|10\.96\.0\.7/,
  );
});
