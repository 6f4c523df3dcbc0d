/** A healthy object of every kind. */

import { type Related, relatedIn } from '../../../../api/kinds/health/health.ts';
import { apiVersionOf, type BuiltinNames } from '../../../../api/kinds/names.ts';
import { type AnyObject, timestamp } from '../../../../api/meta/object-meta.ts';

export const nowMs = Date.UTC(2030, 0, 1);
const now = timestamp(nowMs);
export const earlier = timestamp(nowMs - 3 * 86_400_000);
export const having = (type: string, fields: object = {}) => ({
  conditions: [{ type, status: 'True', lastTransitionTime: now, ...fields }],
});

export interface Sample {
  metadata?: object;
  spec?: object;
  status?: object;
}

const template = { spec: { containers: [] } };
const task = { spec: { nodeName: 'n1', containers: [] }, status: { phase: 'Running' } };
const replicated = { spec: { replicas: 1 }, status: { readyReplicas: 1 } };

/** For each health rule, an object that is Healthy, or `finite` if the rule's only good state is Complete. */
export const samples: Record<BuiltinNames['traits']['health'], Sample | 'finite'> = {
  conditions: { status: having('Ready') },
  controllerConditions: { status: having('Ready') },
  task,
  pod: task,
  job: { spec: { type: 'Service', replicas: 1, template }, status: { phase: 'Running', readyReplicas: 1 } },
  replicated,
  replicaSet: replicated,
  daemonSet: { status: { desiredNumberScheduled: 1, numberReady: 1 } },
  batchJob: { status: { ready: 1 } },
  fleetDeployment: {
    spec: { replicas: 1 },
    status: {
      observedGeneration: 2,
      conditions: [
        ...having('Available').conditions,
        ...having('Progressing', { reason: 'RolloutComplete' }).conditions,
      ],
    },
  },
  cron: {},
  batchCronJob: {},
  workflow: { status: { phase: 'Running' } },
  backfill: {},
  application: { status: { release: 1, releases: [{ number: 1, phase: 'Succeeded' }] } },
  node: { status: having('Ready') },
  nodePool: { status: having('Provisioned') },
  nodeCheck: { status: having('Healthy') },
  queue: {},
  reservation: { status: having('Accepted') },
  autoscaler: { status: having('ScalingActive') },
  probe: { spec: { periodSeconds: 10, timeoutSeconds: 1 }, status: { state: 'Up', lastProbeTime: now } },
  claim: { status: { phase: 'Bound' } },
  volume: {
    metadata: { annotations: { 'pv.kubernetes.io/provisioned-by': 'gantry.dev/local' } },
    status: { phase: 'Bound' },
  },
  backupTarget: { status: having('Ready') },
  backupSchedule: { status: having('Ready') },
  service: { spec: { selector: { app: 'web' } } },
  ingress: { status: { loadBalancer: { ingress: [{}] } } },
  gateway: { status: having('Accepted') },
  route: { status: { parents: [having('Accepted')] } },
  maintenance: 'finite',
  signingRequest: 'finite',
  snapshot: 'finite',
  operation: 'finite',
};

export function sampleOf(kind: BuiltinNames, { metadata, spec, status }: Sample = {}): AnyObject {
  const declared = samples[kind.traits.health];
  const base = declared === 'finite' ? {} : declared;
  return {
    apiVersion: apiVersionOf(kind),
    kind: kind.kind,
    metadata: { name: 'web', generation: 2, ...base.metadata, ...metadata },
    spec: { ...base.spec, ...spec },
    status: { ...base.status, ...status },
  };
}

export const among = (...objects: AnyObject[]): Related => relatedIn(objects, nowMs);
