// @module-tag release
/**
 * Runs each scenario once with Gantry's controllers and once with Kubernetes' controllers, and checks that
 * both produce the same objects. Requires kube-controller-manager.
 */

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Namespace } from '../../../api/kinds/resources.ts';
import { patience } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { autoscalers } from './autoscalers.ts';
import { batchJobs } from './batch-jobs.ts';
import { ComparedCluster } from './compared-cluster.ts';
import { cronJobs } from './cron-jobs.ts';
import { daemonSets } from './daemon-sets.ts';
import { deployments } from './deployments.ts';
import { disruptions } from './disruptions.ts';
import { endStateOf } from './end-state.ts';
import { ownership } from './ownership.ts';
import { Stage } from './scenario.ts';
import { statefulSets } from './stateful-sets.ts';

const scenarios = [
  ...deployments,
  ...statefulSets,
  ...daemonSets,
  ...batchJobs,
  ...cronJobs,
  ...disruptions,
  ...ownership,
  ...autoscalers,
];

describe(
  'workloads reach the same state as with kube-controller-manager',
  needs(program('kube-controller-manager')),
  () => {
    let clusters: ComparedCluster[];
    beforeAll(async () => {
      clusters = await Promise.all([ComparedCluster.start('gantry'), ComparedCluster.start('kubernetes')]);
    });
    afterAll(() => Promise.all(clusters.map((cluster) => cluster.stop())));

    it.concurrent.each(scenarios.map((scenario, at) => [scenario.name, scenario, `s${at}`] as const))(
      '%s',
      async (_name, { run, differs }, namespace) => {
        await Promise.all(
          clusters.map(async ({ client }) => {
            await client.create(Namespace, { metadata: { name: namespace } });
            await run(new Stage(client, namespace));
          }),
        );
        if (differs !== undefined) return;
        await vi.waitFor(async () => {
          const [ours, theirs] = await Promise.all(
            clusters.map(({ client }) => endStateOf(client, namespace)),
          );
          expect(ours).toEqual(theirs);
        }, patience);
      },
    );
  },
);
