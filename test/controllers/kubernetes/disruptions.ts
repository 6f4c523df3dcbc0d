import { expect } from 'vitest';
import { type Scenario, type Stage, template } from './scenario.ts';

const selector = { matchLabels: { app: 'web' } };

const protect = async (stage: Stage, spec: object, image = 'runs'): Promise<void> => {
  await stage.create('PodDisruptionBudget', 'web', { spec: { selector, ...spec } });
  await stage.create('Deployment', 'web', { spec: { replicas: 3, selector, template: template(image) } });
  await stage.untilThereAre(3, 'Pod');
  if (image === 'runs') await stage.until('Deployment', 'web', { availableReplicas: 3 });
};
const evictOne = async (stage: Stage): Promise<string | undefined> => {
  const [pod] = await stage.pods();
  return pod && stage.evict(pod);
};

export const disruptions: readonly Scenario[] = [
  { name: 'a budget with minAvailable', run: (stage) => protect(stage, { minAvailable: 2 }) },
  { name: 'with minAvailable in percent', run: (stage) => protect(stage, { minAvailable: '50%' }) },
  { name: 'with maxUnavailable', run: (stage) => protect(stage, { maxUnavailable: 1 }) },
  { name: 'with maxUnavailable in percent', run: (stage) => protect(stage, { maxUnavailable: '10%' }) },
  { name: 'whose pods never get ready', run: (stage) => protect(stage, { minAvailable: 1 }, 'never-ready') },
  {
    name: 'for no pods',
    run: (stage) => stage.create('PodDisruptionBudget', 'web', { spec: { selector, minAvailable: 1 } }),
  },
  {
    name: 'for pods without a controller',
    run: async (stage) => {
      await stage.create('Pod', 'web', template('runs'));
      await stage.create('PodDisruptionBudget', 'few', { spec: { selector, minAvailable: 1 } });
      await stage.create('PodDisruptionBudget', 'most', { spec: { selector, maxUnavailable: 1 } });
    },
  },
  {
    name: 'that allows no eviction',
    run: async (stage) => {
      await protect(stage, { maxUnavailable: 0 });
      expect(await evictOne(stage)).toBe('TooManyRequests');
    },
  },
  {
    name: 'that allows one eviction',
    run: async (stage) => {
      await protect(stage, { minAvailable: 2 });
      await stage.until('PodDisruptionBudget', 'web', { disruptionsAllowed: 1 });
      expect(await evictOne(stage)).toBeUndefined();
      await stage.until('Deployment', 'web', { availableReplicas: 3 });
    },
  },
  {
    name: 'whose workload is scaled',
    run: async (stage) => {
      await protect(stage, { maxUnavailable: '50%' });
      await stage.patch('Deployment', 'web', { spec: { replicas: 6 } });
      await stage.until('Deployment', 'web', { availableReplicas: 6 });
    },
  },
];
