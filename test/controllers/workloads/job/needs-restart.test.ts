/** Tests which changes of resources a running task cannot take. */
import { expect, test } from 'vitest';
import type { TaskSpec } from '../../../../api/kinds/tasks/task-schema.ts';
import { needsRestart } from '../../../../controllers/workloads/job/needs-restart.ts';

const specOf = (limits: object, task = {}, container = {}) =>
  ({
    containers: [{ name: 'main', resources: { limits, requests: limits }, ...container }],
    ...task,
  }) as TaskSpec;

test.each([
  [{ memory: '1Gi' }, { memory: '2Gi' }, false],
  [{ memory: '1Gi' }, { memory: '1000Mi' }, true],
  [{ cpu: '1' }, { cpu: '1', memory: '1Gi' }, true],
  [{ cpu: '2' }, { cpu: '1' }, false],
  [{ cpu: '1', memory: '1Gi' }, { cpu: '2', memory: '1Gi' }, true],
  [{ cpu: '1', memory: '1Gi' }, { cpu: '1', memory: '2Gi' }, false],
])('a change from %j to %j needs a restart: %s', (before, after, expected) => {
  expect(needsRestart(specOf(before), specOf(after))).toBe(expected);
});

const source = { resourceFieldRef: { resource: 'limits.cpu' } };
const downwardAPI = { items: [source] };

test.each([
  ['a RuntimeClass', { runtimeClassName: 'gvisor' }, {}],
  ['its limit in a variable', {}, { env: [{ name: 'GOMAXPROCS', valueFrom: source }] }],
  ['its limit in a file', { volumes: [{ downwardAPI }] }, {}],
  ['its limit in a projected file', { volumes: [{ projected: { sources: [{ downwardAPI }] } }] }, {}],
  ['the policy RestartContainer', {}, { resizePolicy: [{ restartPolicy: 'RestartContainer' }] }],
])('a task with %s needs a restart', (_what, task, container) => {
  expect(needsRestart(specOf({ cpu: '1' }, task, container), specOf({ cpu: '2' }, task, container))).toBe(
    true,
  );
});
