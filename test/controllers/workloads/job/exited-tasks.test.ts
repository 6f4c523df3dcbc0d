import { expect, test } from 'vitest';
import { containersAnnotation } from '../../../../api/kinds/tasks/container-settings.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { newJob, templateOf, World } from './world.ts';

/** Returns a template whose container is never restarted. */
function once(version: string, container: object = {}) {
  const { metadata, spec } = templateOf(version);
  const main = { ...spec.containers[0]!, ...container };
  const annotations = { [containersAnnotation]: JSON.stringify({ [main.name]: { retries: 0 } }) };
  return { metadata: { ...metadata, annotations }, spec: { ...spec, containers: [main] } };
}

/** Returns the names of the tasks that remain. */
function settle(world: World): string[] {
  for (let turn = 0; turn < 4; turn++) world.reconcile();
  return [...world.tasks.values()].flatMap(({ metadata }) =>
    metadata.deletionTimestamp ? [] : metadata.name,
  );
}

function running(template = once('v1')): World {
  const world = new World(newJob({ type: 'Service', template }));
  world.apply((spec) => ({ ...spec, update: { ...spec.update, maxSurge: 1, maxUnavailable: 0 } }));
  settle(world);
  world.report('web-0-0', 'Running');
  settle(world);
  return world;
}

function fail(world: World, name: string): void {
  world.report(name, 'Failed');
  world.tasks.get(name)!.status.reason = 'Error';
}

test('a task that has succeeded completes its job, and runs again only with a new template', () => {
  const world = running();
  world.report('web-0-0', 'Succeeded');
  settle(world);
  world.nowMs += 3_600_000;
  expect(settle(world)).toEqual(['web-0-0']);
  expect(world.job.status.phase).toBe('Complete');
  expect(world.job.status.problem).toBeUndefined();
  world.apply((spec) => ({ ...spec, template: once('v2') }));
  expect(settle(world)).toEqual(['web-0-1']);
});

test('a task that has failed is reported at once, and is replaced only when it is deleted', () => {
  const world = running();
  fail(world, 'web-0-0');
  expect(settle(world)).toEqual(['web-0-0']);
  expect(world.job.status.problem).toMatchObject({ state: 'Unavailable', reason: 'TaskExited' });
  expect(conditionOf(world.job.status.conditions, 'Progressing')?.status).toBe('False');
  world.delete('web-0-0');
  expect(settle(world)).toHaveLength(1);
  expect(world.live).toHaveLength(1);
});

test('an evicted task is replaced', () => {
  const world = running();
  world.report('web-0-0', 'Failed', { disrupted: true });
  expect(settle(world)).toEqual(['web-0-1']);
});

test.each(['fails', 'exits with 0'])(
  'a new version with a readiness probe that %s leaves the old one running',
  (end) => {
    const probed = { readinessProbe: { exec: { command: ['true'] } } };
    const world = running(once('v1', probed));
    world.apply((spec) => ({ ...spec, template: once('v2', probed) }));
    settle(world);
    if (end === 'fails') fail(world, 'web-0-1');
    else world.report('web-0-1', 'Succeeded');
    expect(settle(world)).toEqual(['web-0-0', 'web-0-1']);
    expect(world.job.status.problem).toMatchObject({ state: 'Degraded', reason: 'TaskExited' });
    world.apply((spec) => ({ ...spec, template: once('v1', probed) }));
    expect(settle(world)).toEqual(['web-0-0']);
  },
);
