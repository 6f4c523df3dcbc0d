// @module-tag ci
/** Tests which replicas of a job or Deployment get the surplus priority. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Job, PriorityClass, ResourceQuota, Task } from '../../../../api/kinds/resources.ts';
import { key, kinds, ServiceCluster } from './service-cluster.ts';

describe.each(kinds)('a %s with surplus replicas', (kind) => {
  let web: ServiceCluster;
  beforeEach(async () => {
    web = await ServiceCluster.start(kind);
  });
  afterEach(() => web.stop());

  const manifest = (coreReplicas: number, priorityClassName = 'best-effort') =>
    web.manifest({ surplus: { coreReplicas, priorityClassName } });
  const roles = async () =>
    (await web.tasks())
      .map(({ spec }) => (spec.priorityClassName === 'best-effort' ? 'low' : 'core'))
      .join(' ');
  const has = (expected: string) => web.until(async () => (await roles()) === expected);
  const isRefused = (text: string) =>
    web.until(async () =>
      (await web.client.list(Job)).items[0]?.status.conditions?.some(({ message }) =>
        message?.includes(text),
      ),
    );

  test('keeps its core through a deletion, a change of the core, an update and a scale-down', async () => {
    await web.client.create(web.resource, manifest(1));
    await has('core low low low');
    await web.client.delete(Task, { ...key, name: 'web-0-0' });
    await has('core low low low');
    await web.client.patch(web.resource, key, { type: 'merge', body: manifest(2) });
    await has('core core low low');
    expect((await web.tasks()).slice(2).map(({ spec }) => spec.attempt)).toEqual([0, 0]);
    await web.setContainer({ image: 'v2' });
    await web.until(async () => {
      expect(await roles()).toMatch(/core.*core/);
      return (await web.tasks()).every(({ spec }) => spec.containers[0]?.image === 'v2');
    });
    await has('core core low low');
    await web.patch({ replicas: 2 });
    await has('core core');
  });

  test('stays within the quota of the surplus class', async () => {
    const matchExpressions = [{ scopeName: 'PriorityClass', operator: 'In', values: ['best-effort'] }];
    await web.client.create(ResourceQuota, {
      metadata: key,
      spec: { hard: { pods: '1' }, scopeSelector: { matchExpressions } } as never,
    });
    await web.client.create(web.resource, manifest(2));
    await isRefused('quota');
    expect(await roles()).toBe('core core low');
  });

  test('cannot give them a class that needs permission, even one that is created later', async () => {
    await expect(web.client.create(web.resource, manifest(0))).rejects.toThrow('.coreReplicas');
    await expect(web.client.create(web.resource, manifest(1, 'system-node-critical'))).rejects.toThrow(
      'too high',
    );
    await web.client.create(web.resource, manifest(1, 'later'));
    await isRefused('no PriorityClass');
    await web.client.create(PriorityClass, { metadata: { name: 'later' }, value: 1_000_000 });
    await web.until(async () => (await web.line.gantry('get events')).out.includes('too high'));
    expect(await roles()).toBe('core');
  });
});
