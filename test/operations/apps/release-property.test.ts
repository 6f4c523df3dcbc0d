// @module-tag ci
/**
 * After any sequence of commits, failures, rollbacks and kills, the objects of an application equal those of a fresh
 * deployment of the running commit, apart from kept data. RELEASE_SEEDS=3,4 selects other seeds.
 */
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  belongsTo,
  currentRelease,
  previousRelease,
} from '../../../api/kinds/applications/application-state.ts';
import { ConfigMap, Job, PersistentVolumeClaim, Secret, Service } from '../../../api/kinds/resources.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { interceptClient } from '../../../client/client-interceptor.ts';
import { SimulatedCrash } from '../../../client/testing/faulty-client.ts';
import { type Random, seededRandom, shuffled } from '../../../lib/random.ts';
import { claim, list, object, service } from './app-objects.ts';
import { accountOf, type DeployerRig, deployerRig } from './deployer-rig.ts';
import { batchJob, chartFile, type HelmRig, helmRig } from './helm-rig.ts';

interface Source {
  /** Returns the files of a commit that has these objects. */
  files(objects: readonly object[]): Record<string, string | object>;
  /** Returns a job that is a hook, which runs before a release and is deleted after it. */
  hook(tag: string): object;
  start(): Promise<DeployerRig & Partial<Pick<HelmRig, 'front'>>>;
  flags: string;
  /** About as many writes as a release takes, with its dry runs. */
  maxWrites: number;
  seeds: string;
}

const sources: Record<string, Source> = {
  manifests: {
    files: (objects) => ({ 'shop.json': list(...objects) }),
    hook: (tag) => ({
      ...service('migrate', `shop:${tag}`, { type: 'Batch' }),
      metadata: {
        name: 'migrate',
        annotations: {
          'argocd.argoproj.io/hook': 'PreSync',
          'argocd.argoproj.io/hook-delete-policy': 'HookSucceeded',
        },
      },
    }),
    start: deployerRig,
    flags: '',
    maxWrites: 25,
    seeds: '1,2',
  },
  chart: {
    files: (objects) => ({
      ...chartFile,
      'chart/templates/all.yaml': objects.map((one) => JSON.stringify(one)).join('\n---\n'),
    }),
    hook: (tag) =>
      batchJob('migrate', tag, {
        'helm.sh/hook': 'pre-install,pre-upgrade',
        'helm.sh/hook-delete-policy': 'hook-succeeded',
      }),
    start: helmRig,
    flags: '--path chart',
    maxWrites: 50,
    seeds: '1,2,3',
  },
};
const seedsOf = ({ seeds }: Source): number[] =>
  (process.env['RELEASE_SEEDS'] ?? seeds).split(',').map(Number);
const stepsPerSeed = 8;

const pick = <T>(random: Random, choices: readonly T[]): T => shuffled(choices, random)[0]!;

function randomObjects(random: Random, { hook }: Source, fault: string): object[] {
  const version = () => pick(random, ['1', '2', '3']);
  const sometimes = <T>(...items: T[]): T[] => (random.next() < 0.6 ? items : []);
  const settingsName = `settings-${version()}`;
  const workload = (name: string, image: string, container: object, spec: object = {}) =>
    service(name, '', {
      template: { spec: { containers: [{ name: 'main', image, ...container }], ...spec } },
    });
  const data = Object.fromEntries([...sometimes(['a', version()]), ...sometimes(['b', version()])]);
  return [
    object('v1', 'ConfigMap', settingsName, { data: { ...data, always: 'set' } }),
    workload('api', `shop:${fault === 'rollout' ? 'bad' : version()}`, {
      envFrom: [{ configMapRef: { name: settingsName } }],
    }),
    ...sometimes(object('v1', 'Secret', 'token', { stringData: { ...data, token: version() } })),
    ...sometimes(service('worker', `shop:${version()}`, { replicas: Number(version()) })),
    ...sometimes<object>(
      claim('data'),
      workload(
        pick(random, ['db', 'postgres']),
        `db:${version()}`,
        { volumeMounts: [{ name: 'data', mountPath: '/data' }] },
        { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
      ),
    ),
    ...shuffled(['web', 'frontend', 'admin'], random)
      .slice(0, 2)
      .map((name, index) =>
        object('v1', 'Service', name, {
          spec: { type: 'NodePort', ports: [{ port: 80, nodePort: 31_000 + index }] },
        }),
      ),
    hook(fault === 'hook' ? 'bad' : '1'),
    ...(fault === 'invalid' ? [service('invalid', 'shop:1', { replicas: -1 })] : []),
  ];
}

/** Returns what the application's files determine. A run stays after a failure, so that its logs can be read. */
async function stateOf(rig: DeployerRig) {
  const application = await rig.read();
  const hasFailed = application.status.releases?.some(
    ({ phase }) => phase !== 'Succeeded' && phase !== 'Rejected',
  );
  const state: Record<string, unknown> = {};
  for (const resource of [ConfigMap, Secret, Service, Job]) {
    const { items } = await rig.client.list(resource as typeof ConfigMap, { namespace: 'default' });
    for (const one of items.filter((item) => belongsTo(item, application))) {
      const {
        metadata,
        spec: { clusterIP: _ip, clusterIPs: _ips, ...spec } = {},
        data,
      } = { ...one } as AnyObject;
      if (!(hasFailed && spec['type'] === 'Batch'))
        state[`${resource.kind}/${metadata.name}`] = { labels: metadata.labels, spec, data };
    }
  }
  return state;
}

/** Runs a deployer that dies with its Helm after their write number `writes`, before it learns the result. */
async function runUntilKilled(rig: Awaited<ReturnType<Source['start']>>, writes: number): Promise<void> {
  let left = writes;
  const { front = {} } = rig;
  front.intercept = (method) => (method === 'GET' ? left : left--) <= 0;
  const dying = interceptClient(rig.cluster.clientAs(accountOf('default')), {
    async call({ verb }, proceed) {
      if (left <= 0) throw new SimulatedCrash();
      const result = await proceed();
      if (verb !== 'get' && verb !== 'list' && --left === 0) throw new SimulatedCrash();
      return result;
    },
  });
  await (await rig.newDeployer('default', dying)).run().catch((error: unknown) => {
    if (left > 0) throw error;
  });
  front.intercept = undefined;
}

async function checkSequence(source: Source, seed: number): Promise<void> {
  const random = seededRandom(seed);
  const rig = await source.start();
  onTestFinished(() => rig.stop());
  const commits = new Map<string | undefined, ReturnType<Source['files']>>();
  const history: string[] = [];
  const commit = async (fault: string) => {
    const files = source.files(randomObjects(random, source, fault));
    commits.set(await rig.git.push(files), files);
  };
  const freshStates = new Map<string | undefined, object>();
  const deployFresh = async (id: string | undefined) => {
    const fresh = await source.start();
    try {
      await fresh.git.push(commits.get(id)!);
      await fresh.create(source.flags);
      expect((await fresh.run()).release).toBe(1);
      return await stateOf(fresh);
    } finally {
      await fresh.stop();
    }
  };
  await commit('none');
  await rig.create(source.flags);
  await rig.run();
  let hasClaim = false;
  for (let step = 1; step <= stepsPerSeed; step++) {
    const action = pick(random, [
      'none',
      'none',
      'none',
      'rollout',
      'hook',
      'invalid',
      'rollback',
      'rollback',
    ]);
    const isRollback = action === 'rollback' && previousRelease((await rig.read()).status) !== undefined;
    if (isRollback) await rig.gantry('app rollback shop --no-wait');
    else await commit(action);
    const killedAfter = random.next() < 0.6 ? 5 + Math.floor(random.next() * source.maxWrites) : undefined;
    history.push(
      `${isRollback ? 'rollback' : `commit with fault ${action}`}, killed after write ${killedAfter}`,
    );
    if (killedAfter) await runUntilKilled(rig, killedAfter);
    // The next step then meets a release that is half done.
    if (killedAfter && step < stepsPerSeed && random.next() < 0.4) continue;
    const status = await rig.run();
    const outcome = { rollout: 'RolledBack', hook: 'RolledBack', invalid: 'Rejected' }[action] ?? 'Succeeded';
    expect(status.releases?.at(-1)?.phase, history.join('\n')).toBe(outcome);
    const running = currentRelease(status)?.commit;
    if (!freshStates.has(running)) freshStates.set(running, await deployFresh(running));
    expect(await stateOf(rig), history.join('\n')).toEqual(freshStates.get(running));
    const claims = (await rig.client.list(PersistentVolumeClaim)).items.length;
    expect(claims, 'a claim was deleted').toBeGreaterThanOrEqual(Number(hasClaim));
    hasClaim = claims > 0;
  }
}

const title = 'an application of %s equals a fresh deployment of its running commit (seed %i)';
const casesOf = (name: string) => seedsOf(sources[name]!).map((seed) => [name, seed] as const);

test.each(casesOf('manifests'))(title, (name, seed) => checkSequence(sources[name]!, seed));

describe('with Helm', { tags: ['release'] }, () => {
  test.each(casesOf('chart'))(title, (name, seed) => checkSequence(sources[name]!, seed));
});
