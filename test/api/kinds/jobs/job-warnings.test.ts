/**
 * Tests the warnings returned when a job is written with autoscaling targets or metrics that will not work as
 * intended.
 */
import { expect, test } from 'vitest';
import { type Job, jobWarnings } from '../../../../api/kinds/jobs/job.ts';

function warningsOf(more: object, container: object = {}): string[] {
  const containers = [{ name: 'main', resources: {}, ...container }];
  return jobWarnings({ ...more, template: { spec: { containers } } } as unknown as Job['spec'], 'spec');
}

const requesting = { resources: { requests: { cpu: '1' } } };

test('warns about a utilization target, including the default, for a resource that a container does not request', () => {
  expect(warningsOf({ scale: { max: 3 } })).toEqual([
    expect.stringMatching(/^spec\.scale\.cpu: the target 80% is .* container "main" has no cpu request/),
  ]);
  expect(warningsOf({ scale: { max: 3, cpu: '60%', memory: '70%' } }, requesting)).toEqual([
    expect.stringMatching(/^spec\.scale\.memory: the target 70% is a percentage of/),
  ]);
  expect(warningsOf({ scale: { max: 3 } }, requesting)).toEqual([]);
  expect(warningsOf({ scale: { min: 0, max: 1 } })).toEqual([]);
});

test('warns about custom metrics that have no port to scrape', () => {
  const told = (metrics?: object) => ({ scale: { max: 3, perReplica: { load: '1' }, metrics } });
  const listening = { ports: [{ name: 'http', containerPort: 80 }] };
  expect(warningsOf(told())).toEqual([
    expect.stringContaining('metrics.port: no container declares a port;'),
  ]);
  expect(warningsOf(told({ port: 'stats' }), listening)).toEqual([
    'spec.scale.metrics.port: no container has a port named "stats"',
  ]);
  expect(warningsOf(told(), listening)).toEqual([]);
  expect(warningsOf(told({ port: 'http' }), listening)).toEqual([]);
  expect(warningsOf(told({ port: 9090 }))).toEqual([]);
});
