import { describe, expect, it } from 'vitest';
import { withSizes } from '../../../../api/kinds/autoscaling/apply-recommendation.ts';
import type { JobResources } from '../../../../api/kinds/autoscaling/job-sizing.ts';
import { sizingCauses } from '../../../../api/kinds/autoscaling/sizing-rules.ts';

const template = { spec: { containers: [{ name: 'web' }, { name: 'log' }] } };

const problems = (resources: JobResources): string[] =>
  sizingCauses({ resources, template }).map(({ field, message }) => `${field}: ${message}`);

describe("validation of a job's vertical autoscaling bounds", () => {
  it('rejects a min that is greater than max', () => {
    expect(problems({ mode: 'Auto', min: { cpu: '100m' }, max: { cpu: '1', memory: '2Gi' } })).toEqual([]);
    expect(problems({ mode: 'Auto', min: { memory: '3Gi' }, max: { memory: '2Gi' } })).toEqual([
      'spec.resources.min[memory]: must be less than or equal to max (2Gi)',
    ]);
  });

  it('uses the job-wide bound when a container sets only one of its own', () => {
    const containers = [{ name: 'log', max: { cpu: '50m' } }];
    expect(problems({ mode: 'Auto', min: { cpu: '100m' }, containers })).toEqual([
      'spec.resources.containers[0].max[cpu]: must be greater than or equal to min (100m)',
    ]);
  });

  it('accepts only cpu and memory, existing containers and positive amounts', () => {
    const containers = [{ name: 'wbe', max: { cpu: '0' } }];
    expect(problems({ mode: 'Recommend', max: { pods: '3' }, containers })).toEqual([
      'spec.resources.max[pods]: vertical autoscaling supports only cpu and memory',
      'spec.resources.containers[0].name: the template has no container named "wbe"',
      'spec.resources.containers[0].max[cpu]: must be greater than 0',
    ]);
  });
});

it('a job with task-level resources can get recommendations, but is not resized', () => {
  const shared = { spec: { ...template.spec, resources: { limits: { memory: '1Gi' } } } };
  expect(sizingCauses({ resources: { mode: 'Recommend' }, template: shared })).toEqual([]);
  expect(sizingCauses({ resources: { mode: 'Auto' }, template: shared })).toMatchObject([
    { field: 'spec.resources.mode', message: expect.stringContaining('task-level resources') },
  ]);
  const spec = { ...shared.spec, containers: [{ name: 'web', resources: {} }] };
  expect(withSizes(spec, () => ({ memory: 2 ** 31 }))).toBe(spec);
});
