// @module-tag ci
import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task, Workflow } from '../../api/kinds/resources.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { maxConfigAgeMs } from '../../nodeagent/volumes/config-source.ts';
import { withExpression, worstExpressions } from '../kit/worst-workflows.ts';
import { LocalCluster } from './local-cluster.ts';

/** The state that each manifest must reach. Every file under manifests/ has an entry. */
const outcomes: Record<string, string[][]> = {
  'quickstart.yaml': [['wait', 'job/web', '--for=condition=Available']],
  '01-service.yaml': [['wait', 'job/hello', '--for=condition=Available']],
  '02-batch.yaml': [['wait', 'job/squares', '--for=condition=Complete']],
  '03-limits.yaml': [
    ['wait', 'job/throttled', '--for=condition=Available'],
    ['wait', 'job/eater', '--for=condition=Failed'],
  ],
  '04-placement.yaml': [['wait', 'job/placed', '--for=condition=Available']],
  '05-objects.yaml': [['wait', 'namespace/team-a', '--for=jsonpath={.status.phase}=Active']],
  '06-crontab.yaml': [
    ['wait', 'crd/crontabs.stable.example.com', '--for=condition=Established'],
    ['wait', 'ct/my-new-cron-object', '--for=jsonpath={.spec.replicas}=1'],
  ],
  '07-probes.yaml': [['wait', 'job/probed', '--for=condition=Available']],
  '08-files.yaml': [['wait', 'job/files', '--for=condition=Available']],
  '09-gang.yaml': [['wait', 'job/simulation', '--for=condition=Complete']],
  '10-kubernetes-pods.yaml': [
    ['wait', 'pod/greeter', '--for=condition=Ready'],
    ['wait', 'pod/asker', '--for=jsonpath={.status.phase}=Succeeded'],
  ],
  '12-local-volume.yaml': [
    ['wait', 'pod/notes', '--for=condition=Ready'],
    ['wait', 'pvc/notes', '--for=jsonpath={.status.phase}=Bound'],
  ],
  '13-cron-job.yaml': [['wait', 'cronjob/report', '--for=jsonpath={.status.nextScheduleTime}']],
  '14-access.yaml': [['wait', 'job/reads', '--for=condition=Complete']],
  '15-workflow.yaml': [['wait', 'workflow/nightly', '--for=condition=Complete']],
  '16-queues.yaml': [
    ['wait', 'job/checkout', '--for=condition=Available'],
    ['wait', 'job/training', '--for=condition=Complete'],
  ],
  '17-deployment.yaml': [['wait', 'deploy/bakery', '--for=condition=Available']],
  '18-stateful-set.yaml': [['wait', 'sts/diary', '--for=jsonpath={.status.readyReplicas}=3']],
  '19-daemon-set.yaml': [['wait', 'ds/lighthouse', '--for=jsonpath={.status.numberUnavailable}=0']],
  '21-autoscaling.yaml': [
    ['wait', 'deploy/ferry', '--for=jsonpath={.status.availableReplicas}=2'],
    ['wait', 'hpa/ferry', '--for=condition=ScalingActive'],
  ],
  '22-quotas.yaml': [
    ['wait', '-n', 'workshop', 'job/lathe', '--for=condition=Available'],
    ['wait', '-n', 'workshop', 'quota/team', '--for=jsonpath={.status.used.pods}=3'],
  ],
  '23-bandwidth.yaml': [['wait', 'job/reader', '--for=condition=Complete']],
  '24-vertical-autoscaling.yaml': [['wait', 'job/hamster', '--for=condition=Available']],
  '25-reservation.yaml': [
    ['wait', 'reservation/report', '--for=condition=Accepted'],
    ['wait', 'job/report', '--for=condition=Complete'],
  ],
  '26-scaling.yaml': [['wait', 'job/mill', '--for=condition=Available']],
  '27-overcommit.yaml': [
    ['wait', 'job/busy-shop', '--for=condition=Available'],
    ['wait', 'job/crunch', '--for=condition=Complete'],
  ],
  '28-node-pool.yaml': [
    ['wait', 'job/guest', '--for=condition=Complete'],
    ['wait', 'nodepool/extra', '--for=jsonpath={.status.nodes}=0'],
  ],
  '29-alerts.yaml': [
    ['wait', 'job/inbox', '--for=condition=Available'],
    ['wait', 'job/sinks', '--for=jsonpath={.status.notifications[0].state}=Sent'],
  ],
  '30-network-policy.yaml': [
    ['wait', '-n', 'vault', 'job/safe', '--for=condition=Available'],
    ['wait', '-n', 'vault', 'job/clerk', '--for=condition=Complete'],
    ['wait', '-n', 'vault', 'job/burglar', '--for=condition=Complete'],
  ],
  '31-ingress.yaml': [['wait', 'ingress/harbour', '--for=jsonpath={.status.loadBalancer.ingress[0].ip}']],
  '32-probe.yaml': [['wait', 'probe/kiosk', '--for=jsonpath={.status.state}=Up']],
  '33-follow-settings.yaml': [['wait', 'job/lantern', '--for=condition=Available']],
  '34-gateway.yaml': [
    ['wait', 'gateway/beacon', '--for=condition=Programmed'],
    ['wait', 'httproute/beacon', '--for=jsonpath={.status.parents[0].conditions[0].status}=True'],
  ],
  '35-mutual-tls.yaml': [['wait', 'job/scribe', '--for=condition=Complete']],
  '20-kubernetes-jobs.yaml': [['wait', 'jobs.batch/harvest', '--for=condition=Complete']],
  '11-service-names.yaml': [
    ['wait', 'job/shop', '--for=condition=Available'],
    ['wait', 'job/visitor', '--for=condition=Available'],
  ],
};

/** These manifests take long, and their features have end-to-end tests of their own in CI. */
const slowManifests = [
  '18-stateful-set.yaml',
  '23-bandwidth.yaml',
  '27-overcommit.yaml',
  '28-node-pool.yaml',
  '30-network-policy.yaml',
  '31-ingress.yaml',
  '34-gateway.yaml',
];

/** This manifest has a test of its own. */
const pipeline = '36-training-pipeline.yaml';

describe('the manifests', () => {
  const cluster = new LocalCluster('manifests');
  beforeAll(() => cluster.up());
  afterAll(() => cluster.remove());

  it('all have an expected outcome', () => {
    expect(readdirSync('manifests').sort()).toEqual([...Object.keys(outcomes), pipeline].sort());
  });

  it('the training pipeline fails midway, resumes with the failed part, and publishes the best model', async () => {
    const workflow = 'workflow/first-run';
    const waitFor = (state: string) => cluster.succeed('wait', workflow, `--for=${state}`, '--timeout=180s');
    await cluster.kubectl('create', 'configmap', 'training-faults', '--from-literal', 'part=part-2');
    await cluster.succeed('apply', '-f', `manifests/${pipeline}`);
    await waitFor('condition=Failed');
    await cluster.succeed('delete', 'configmap', 'training-faults');
    // Until then, the node may give a new task the deleted ConfigMap from its cache.
    await sleep(systemClock, maxConfigAgeMs + 100);
    await cluster.succeed('retry', workflow);
    await waitFor('jsonpath={.status.steps[3].reason}=WaitingForApproval');
    await cluster.succeed('approve', workflow);
    await waitFor('condition=Complete');

    const { items } = await cluster.json<{ items: Task[] }>('get', 'tasks');
    const runs = items.flatMap(({ spec, status }) => {
      const step = /^first-run-([a-z]+)/.exec(spec.job ?? '')?.[1];
      return step === undefined ? [] : `${step} ${spec.index} ${status.phase}`;
    });
    expect(runs.sort()).toEqual([
      'pick 0 Succeeded',
      'publish 0 Succeeded',
      'split 0 Succeeded',
      'train 0 Succeeded',
      'train 1 Succeeded',
      'train 2 Failed',
      'train 2 Succeeded',
    ]);
    const { best, errors } = (await cluster.json<Workflow>('get', workflow)).status.outputs as {
      best: number;
      errors: number[];
    };
    expect(errors[best]).toBe(Math.min(...errors));
    const models = (await cluster.succeed('logs', 'first-run-pick-0-0')).stdout;
    expect(models).toMatch(/^(\/models\/\d\/slope:[23]\.\d+\n?){3}$/);
    const slope = (await cluster.succeed('logs', 'job/first-run-publish')).stdout.trim().split(' ').at(-1);
    expect(models).toContain(`/models/${best}/slope:${slope}`);
    await cluster.succeed('delete', '-f', `manifests/${pipeline}`, '--timeout=180s');
  });

  it('an expensive expression fails its step, after another one has been evaluated in the same child process', async () => {
    const spec = withExpression(worstExpressions['a result that doubles']!) as { steps: object[] };
    const steps = [{ name: 'skipped', if: '"a".matches("b")', approval: {} }, ...spec.steps];
    const workflow = {
      apiVersion: 'gantry.dev/v1',
      kind: 'Workflow',
      metadata: { name: 'costly' },
      spec: { ...spec, steps },
    };
    await cluster.gantry(['create', '-f', '-'], { input: JSON.stringify(workflow) });
    await cluster.succeed('wait', 'workflow/costly', '--for=condition=Failed', '--timeout=180s');
    expect((await cluster.json<Workflow>('get', 'workflow/costly')).status.steps).toMatchObject([
      { reason: 'ConditionNotMet' },
      { message: expect.stringContaining('the value is larger than 2 MiB') },
    ]);
    await cluster.succeed('delete', 'workflow/costly');
  });

  for (const [file, commands] of Object.entries(outcomes)) {
    const tags = slowManifests.includes(file) ? ['release'] : [];
    it(`${file} reaches its expected state, and applying it again changes nothing`, { tags }, async () => {
      await cluster.succeed('apply', '-f', `manifests/${file}`);
      for (const command of commands) await cluster.succeed(...command, '--timeout=180s');
      const { stdout } = await cluster.succeed('apply', '-f', `manifests/${file}`);
      const lines = stdout.trim().split('\n');
      expect(lines.filter((line) => !line.endsWith('unchanged'))).toEqual([]);
      await cluster.succeed('delete', '-f', `manifests/${file}`, '--timeout=180s');
    });
  }
});
