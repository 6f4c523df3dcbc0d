import { type Scenario, type Stage, template } from './scenario.ts';

const selector = { matchLabels: { app: 'web' } };

/** Waits until `count` pods are desired and available. The cluster has three nodes. */
const settled = (stage: Stage, count = 3) =>
  stage.until('DaemonSet', 'web', { desiredNumberScheduled: count, numberAvailable: count });
const create = async (stage: Stage, spec: object = {}, count = 3): Promise<void> => {
  await stage.create('DaemonSet', 'web', { spec: { selector, template: template('runs'), ...spec } });
  await settled(stage, count);
};
const change = (stage: Stage, spec: object) => stage.patch('DaemonSet', 'web', { spec });
const withVariable = (value: string, image = 'runs') => ({
  template: { spec: { containers: [{ name: 'main', image, env: [{ name: 'V', value }] }] } },
});
const onNode = (name: string) => {
  const { metadata, spec } = template('runs');
  return { template: { metadata, spec: { ...spec, nodeSelector: { 'kubernetes.io/hostname': name } } } };
};

export const daemonSets: readonly Scenario[] = [
  { name: 'a DaemonSet', run: create },
  { name: 'for no node', run: (stage) => create(stage, onNode('none'), 0) },
  {
    name: 'rolled out',
    run: async (stage) => {
      await create(stage);
      await change(stage, withVariable('2'));
      await stage.until('DaemonSet', 'web', { updatedNumberScheduled: 3, numberAvailable: 3 });
    },
  },
  {
    name: 'stuck on its first changed pod',
    run: async (stage) => {
      await create(stage);
      await change(stage, withVariable('2', 'never-ready'));
      await stage.until('DaemonSet', 'web', { updatedNumberScheduled: 1, numberUnavailable: 1 });
    },
  },
  {
    name: 'changed, and its pods left until they are deleted',
    run: async (stage) => {
      await create(stage, { updateStrategy: { type: 'OnDelete' } });
      await change(stage, withVariable('2'));
      await settled(stage);
      const [pod] = await stage.pods();
      await stage.delete('Pod', pod?.metadata.name ?? '');
      await stage.until('DaemonSet', 'web', { updatedNumberScheduled: 1, numberAvailable: 3 });
    },
  },
  {
    name: 'whose pod is deleted',
    run: async (stage) => {
      await create(stage);
      const [pod] = await stage.pods();
      await stage.delete('Pod', pod?.metadata.name ?? '');
      await settled(stage);
    },
  },
  {
    name: 'a ReplicationController, scaled',
    run: async (stage) => {
      const spec = { replicas: 2, selector: { app: 'web' }, template: template('runs') };
      await stage.create('ReplicationController', 'web', { spec });
      await stage.until('ReplicationController', 'web', { availableReplicas: 2 });
      await stage.patch('ReplicationController', 'web', { spec: { replicas: 3 } });
      await stage.until('ReplicationController', 'web', { availableReplicas: 3 });
    },
  },
];
