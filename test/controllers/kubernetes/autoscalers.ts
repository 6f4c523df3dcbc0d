/** HorizontalPodAutoscaler scenarios. Every pod uses 100m CPU and 64Mi of memory (see usage.ts). */
import { type Scenario, type Stage, template } from './scenario.ts';

const selector = { matchLabels: { app: 'web' } };
const requests = { cpu: '200m', memory: '64Mi' };
const podsOf = (image: string) => ({
  ...template(image),
  spec: { containers: [{ name: 'main', image, resources: { requests } }] },
});

const resource = (name: string, target: object) => ({ type: 'Resource', resource: { name, target } });
const share = (averageUtilization: number) => ({ type: 'Utilization', averageUtilization });

const scale = async (stage: Stage, replicas: number, spec: object): Promise<void> => {
  await stage.create('Deployment', 'web', { spec: { replicas, selector, template: podsOf('runs') } });
  await stage.until('Deployment', 'web', { availableReplicas: replicas });
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
  await stage.create('HorizontalPodAutoscaler', 'web', { spec: { scaleTargetRef, ...spec } });
};

export const autoscalers: readonly Scenario[] = [
  {
    name: 'an autoscaler with nothing to do',
    run: async (stage) => {
      await scale(stage, 2, { maxReplicas: 4, metrics: [resource('cpu', share(50))] });
      await stage.until('HorizontalPodAutoscaler', 'web', { desiredReplicas: 2 });
    },
  },
  {
    name: 'that scales up as far as it may',
    run: async (stage) => {
      const target = { type: 'AverageValue', averageValue: '32Mi' };
      await scale(stage, 2, { maxReplicas: 3, metrics: [resource('memory', target)] });
      await stage.until('Deployment', 'web', { availableReplicas: 3 });
    },
  },
  {
    name: 'that scales down',
    run: async (stage) => {
      const behavior = { scaleDown: { stabilizationWindowSeconds: 0 } };
      await scale(stage, 4, { maxReplicas: 4, metrics: [resource('cpu', share(100))], behavior });
      await stage.until('Deployment', 'web', { replicas: 2, availableReplicas: 2 });
    },
  },
  {
    name: 'that waits before it scales down',
    run: async (stage) => {
      await scale(stage, 4, { maxReplicas: 4, metrics: [resource('cpu', share(100))] });
      await stage.until('HorizontalPodAutoscaler', 'web', { desiredReplicas: 4 });
    },
  },
  {
    name: 'for a workload with too many',
    run: async (stage) => {
      await scale(stage, 5, { maxReplicas: 3 });
      await stage.until('Deployment', 'web', { availableReplicas: 3 });
    },
  },
  {
    name: 'for a workload that is switched off',
    run: async (stage) => {
      await scale(stage, 0, { maxReplicas: 3 });
      await stage.untilCondition('HorizontalPodAutoscaler', 'web', 'AbleToScale');
    },
  },
  {
    name: 'with a metric that does not exist',
    run: async (stage) => {
      const target = { type: 'AverageValue', averageValue: '1' };
      await scale(stage, 1, {
        maxReplicas: 3,
        metrics: [{ type: 'Pods', pods: { metric: { name: 'hits' }, target } }],
      });
    },
  },
  {
    name: 'for a workload that is not there',
    run: async (stage) => {
      const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'none' };
      await stage.create('HorizontalPodAutoscaler', 'web', { spec: { scaleTargetRef, maxReplicas: 3 } });
      await stage.untilEvent('FailedGetScale');
    },
  },
];
