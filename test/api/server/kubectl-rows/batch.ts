/**
 * kubectl rows for batch/v1 Jobs and CronJobs, which the unqualified names `job` and `cronjob` resolve to.
 */
import type { Row } from '../../../kit/kubectl-matrix.ts';
import { job } from './objects.ts';

export const batch: Row[] = [
  {
    verb: 'create job, create cronjob, create job --from, get, describe, delete',
    act: async (k) => {
      await k.run('create job hello --image=busybox -- true');
      await k.says(/^hello +\S+ +0\/1 +\S* +\d+s$/m, 'get jobs');
      await k.says(/Completion Mode: +NonIndexed/, 'describe job hello');
      await k.run('create cronjob nightly --image=busybox', '--schedule=0 3 * * *');
      await k.says(/^nightly +0 3 \* \* \* +<none> +False +0 +<none> +\d+s$/m, 'get cj');
      await k.run('create job now --from=cronjob/nightly');
      await k.says(/^manual CronJob$/, 'get job now -o', `jsonpath=${origin}`);
      await k.says(/cronjob\.batch "nightly" deleted/, 'delete cronjob nightly');
    },
  },
  {
    verb: 'get job of one that is Gantry’s own',
    act: async (k) => {
      await k.create(job('own'));
      await k.fails(
        /jobs\.batch "own" not found; an object with this name exists in API group gantry\.dev; to see it, run: kubectl get gj own/,
        'get job own',
      );
      await k.fails(/kubectl get gj own/, 'delete job own');
    },
  },
];
const origin =
  '{.metadata.annotations.cronjob\\.kubernetes\\.io/instantiate} {.metadata.ownerReferences[0].kind}';
