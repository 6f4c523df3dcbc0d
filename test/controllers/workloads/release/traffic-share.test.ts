// @module-tag ci
/** Tests that a new version gets its share of the traffic and no more, on seeded random inputs. */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Job, Service, Task } from '../../../../api/kinds/resources.ts';
import { trafficShareHint } from '../../../../api/kinds/services/traffic-share.ts';
import { resolveBackend } from '../../../../controllers/networking/ingress/backend.ts';
import {
  decideChanges,
  stateAfterReload,
} from '../../../../controllers/networking/ingress/proxy/decide-changes.ts';
import { withStandbys } from '../../../../controllers/networking/ingress/proxy/health-checks.ts';
import type { ProxyPaths } from '../../../../controllers/networking/ingress/proxy/layout.ts';
import type { Routes } from '../../../../controllers/networking/ingress/routes.ts';
import { service, slice } from '../../../nodeagent/dns/names.ts';
import { key, kinds, ServiceCluster } from './service-cluster.ts';
import { sharesOf } from './traffic-paths.ts';

interface Split {
  stable: number;
  canaries: number;
  percent: number;
  isExact: boolean;
}

const counts = fc.oneof(fc.nat(4), fc.nat(400));
const splits = fc.record({
  stable: counts,
  canaries: counts,
  percent: fc.oneof(fc.constantFrom(0, 1, 5, 10, 50, 99), fc.nat(99)),
  isExact: fc.boolean(),
});
const isCanary = (address: string): boolean => address.startsWith('10.2.');

function slicesOf({ stable, canaries, percent, isExact }: Split) {
  const endpoints = (network: number, length: number, more: object) =>
    Array.from({ length }, (_, at) => ({ addresses: [`10.${network}.${at >> 8}.${at & 255}`], ...more }));
  const hints = { [trafficShareHint]: { job: 'web', percent, isExact, isStrict: true } };
  return [slice(endpoints(1, stable, {})), slice(endpoints(2, canaries, { hints }))];
}

test('proxies and nodes give the exact share at any number of endpoints, and DNS gives no more', async () => {
  await fc.assert(
    fc.property(splits, (split) => {
      const { stable, canaries, percent, isExact } = split;
      const { dns, ...weighted } = sharesOf(slicesOf(split), isCanary);
      if (stable === 0)
        return void expect([dns, ...Object.values(weighted)]).toEqual(Array(4).fill(Number.NaN));
      const even = (100 * canaries) / (canaries + stable);
      const expected = isExact && canaries > 0 ? percent : Math.min(percent, even);
      for (const share of Object.values(weighted)) expect(share).toBeCloseTo(expected, 4);
      expect(dns).toBeLessThanOrEqual(percent);
    }),
    { numRuns: 100 },
  );
});

test('between the commands that change a running HAProxy, it balances requests over stable servers only', async () => {
  const web = service('web', {});
  const routesOf = (split: Split): Routes => {
    const { servers } = resolveBackend(web, { name: 'web', port: { number: 80 } }, () => slicesOf(split));
    const none = new Map<string, never>();
    const rest = {
      hosts: none,
      exact: none,
      prefixes: none,
      plans: none,
      certificates: none,
      challenges: none,
    };
    return withStandbys({ ...rest, backends: new Map([['web', servers]]) });
  };
  const small = splits.map((split) => ({
    ...split,
    stable: 1 + (split.stable % 6),
    canaries: split.canaries % 6,
  }));
  await fc.assert(
    fc.property(small, small, (before, after) => {
      const [from, to] = [routesOf(before), routesOf(after)];
      const weights = new Map<string, number>(
        [...from.backends.get('web')!].map(([name, { share }]) => [name, share ? 0 : 1]),
      );
      const serving = new Set(weights.keys());
      for (const command of decideChanges(stateAfterReload(from, []), to, {} as ProxyPaths)!.commands) {
        const [, name = ''] = /web\/(\S+)/.exec(command) ?? [];
        if (/^add server| weight /.test(command))
          weights.set(name, Number(/ weight (\d+)/.exec(command)?.[1] ?? 1));
        if (command.endsWith('state ready')) serving.add(name);
        if (command.endsWith('state maint')) serving.delete(name);
        const balanced = [...serving].filter((server) => !server.endsWith(':standby') && weights.get(server));
        expect(new Set(balanced.map(isCanary))).toEqual(new Set([false]));
      }
      expect([...to.backends.get('web')!.values()].find(({ isStandby }) => isStandby)?.address).toMatch(
        /^10\.1\./,
      );
    }),
    { numRuns: 500 },
  );
});

describe.each(kinds)('a release of a %s', (kind) => {
  const percents = [1, 5, 10, 50];
  const replicas = fc.constantFrom(1, 1, 2, 3, 4, 7, 12);
  const events = fc.oneof(
    fc.record({ scale: replicas }),
    fc.record({ crash: fc.nat(11) }),
    fc.record({ remove: fc.nat(11) }),
    fc.constant({ promote: true }),
  );

  test('keeps the share while it advances, scales and loses tasks, and after an abort', {
    timeout: 300_000,
  }, async () => {
    const scenario = fc.property(
      replicas,
      fc.array(events, { minLength: 6, maxLength: 8 }),
      async (size, script) => {
        const web = await ServiceCluster.start(kind);
        const release = async () => (await web.client.get(Job, key)).status.release;
        const newAddresses = new Set<string | undefined>();
        let hasStableFailed = false;
        /** Reads the step last, because it can only have grown since the slices were written. */
        const observe = async () => {
          const slices = await web.slices();
          const tasks = await web.tasks();
          for (const { spec, status } of tasks)
            if (spec.containers[0]?.image === 'v2') newAddresses.add(status.hostIP);
          const shares = sharesOf(slices, (address) => newAddresses.has(address));
          const { step = 1, phase } = (await release()) ?? {};
          const percent = percents[step - 1]!;
          for (const share of Object.values(shares))
            if (!hasStableFailed || !Number.isNaN(share)) expect(share).toBeLessThanOrEqual(percent);
          return { shares, percent, phase, step, tasks };
        };
        const settles = (step: number, size: number) =>
          web.until(async () => {
            const now = await observe();
            const isQuiet =
              now.tasks.length === Math.max(2, size) &&
              now.tasks.every(({ status }) => status.phase === 'Running');
            return (
              isQuiet &&
              now.phase === 'Paused' &&
              now.step === step &&
              now.shares.proxy === now.percent &&
              now.shares.clusterIp === now.percent
            );
          });
        try {
          const spec = { selector: { app: 'web' }, ports: [{ name: 'http', port: 80 }] };
          await web.client.create(Service, { metadata: key, spec });
          await web.deploy({
            release: { steps: percents.map((percent) => ({ traffic: `${percent}%`, pause: 'manual' })) },
          });
          await web.patch({ replicas: size });
          await web.until(async () => (await web.tasks()).length === size && (await web.slices()).length > 0);
          await web.setContainer({ image: 'v2' });
          let [step, wanted] = [1, size];
          await settles(step, wanted);
          for (const event of script) {
            const tasks = await web.tasks();
            const victim =
              tasks[('crash' in event ? event.crash : 'remove' in event ? event.remove : 0) % tasks.length]!;
            hasStableFailed =
              ('crash' in event || 'remove' in event) && victim.spec.containers[0]?.image === 'v1';
            if ('scale' in event) await web.patch({ replicas: (wanted = event.scale) });
            else if ('remove' in event) await web.client.delete(Task, victim.metadata);
            else if ('crash' in event) web.isReady = ({ metadata }) => metadata.uid !== victim.metadata.uid;
            else if (step < percents.length) {
              await web.line.gantry(`rollout promote ${kind}/web`);
              step++;
            }
            let observations = 0;
            await web.until(async () => (await observe()) && ++observations > 4);
            web.isReady = () => true;
            await settles(step, wanted);
          }
          hasStableFailed = false;
          await web.line.gantry(`rollout abort ${kind}/web`);
          await web.until(async () => {
            const { tasks } = await observe();
            return tasks.length === wanted && tasks.every(({ spec }) => spec.containers[0]?.image === 'v1');
          });
        } finally {
          await web.stop();
        }
      },
    );
    await fc.assert(scenario, { numRuns: 3, endOnFailure: true });
  });
});
