import { describe, expect, it } from 'vitest';
import type { Job, Workflow } from '../../../api/kinds/resources.ts';
import { decideWorkflow } from '../../../controllers/workflow/decide.ts';

const nowMs = Date.parse('2030-01-01T00:00:00Z');

/**
 * Builds the workflow fetch ─▶ sum ─▶ report. `clean-up` runs after `sum` whatever its result, and `other` is
 * independent.
 */
function workflow(status: object = {}, spec: object = {}): Workflow {
  const step = (name: string, after: string[] = [], when = 'Succeeded') => ({ name, after, when, job: {} });
  const steps = [
    step('fetch'),
    step('other'),
    step('sum', ['fetch']),
    step('report', ['sum']),
    step('clean-up', ['sum'], 'Ended'),
  ];
  return { metadata: { name: 'wf' }, spec: { steps, ...spec }, status } as unknown as Workflow;
}

function job(step: string, end?: 'Complete' | 'Failed'): Job {
  const conditions = end ? [{ type: end, status: 'True', message: `it ${end}` }] : [];
  return { metadata: { name: `wf-${step}` }, status: { conditions } } as unknown as Job;
}

const decide = (jobs: Job[], of = workflow()) => {
  const { start, status } = decideWorkflow(of, jobs, nowMs);
  const phases = (status.steps ?? []).map(({ name, phase }) => `${name} ${phase}`).join(', ');
  return { start: start.map(({ name }) => name), phase: status.phase, phases, status };
};

describe('a workflow', () => {
  it('starts independent steps immediately and the others in dependency order', () => {
    expect(decide([])).toMatchObject({
      start: ['fetch', 'other'],
      phase: 'Running',
      phases: 'fetch Running, other Running, sum Waiting, report Waiting, clean-up Waiting',
    });
    expect(decide([job('fetch'), job('other')]).start).toEqual([]);
    expect(decide([job('fetch', 'Complete'), job('other')]).start).toEqual(['sum']);
    const done = ['fetch', 'other', 'sum'].map((name) => job(name, 'Complete'));
    expect(decide(done).start).toEqual(['report', 'clean-up']);
  });

  it('skips the dependents of a failed step unless they have `when: Ended`, and continues the other steps', () => {
    const failed = [job('fetch', 'Complete'), job('other'), job('sum', 'Failed')];
    expect(decide(failed)).toMatchObject({
      start: ['clean-up'],
      phase: 'Running',
      phases: 'fetch Complete, other Running, sum Failed, report Skipped, clean-up Running',
    });
    const over = [
      ...failed.slice(0, 1),
      job('other', 'Complete'),
      job('sum', 'Failed'),
      job('clean-up', 'Complete'),
    ];
    expect(decide(over).status).toMatchObject({
      phase: 'Failed',
      completionTime: '2030-01-01T00:00:00Z',
      conditions: [{ type: 'Failed', status: 'True', message: 'step sum failed: it Failed' }],
    });
  });

  it('remembers finished steps after their jobs are deleted, and reruns a step whose job was deleted early', () => {
    const steps = [
      { name: 'fetch', phase: 'Complete' },
      { name: 'other', phase: 'Complete' },
      { name: 'sum', phase: 'Running' },
    ];
    expect(decide([], workflow({ steps })).start).toEqual(['sum']);
  });

  it('starts nothing while it is suspended', () => {
    expect(decide([job('fetch', 'Complete'), job('other')], workflow({}, { suspend: true }))).toMatchObject({
      start: [],
      phase: 'Suspended',
      phases: 'fetch Complete, other Running, sum Waiting, report Waiting, clean-up Waiting',
    });
  });

  it('reports its expiry time, and does not change when it is reconciled again', () => {
    const jobs = ['fetch', 'other', 'sum', 'report', 'clean-up'].map((name) => job(name, 'Complete'));
    const spec = { ttlSecondsAfterFinished: 60 };
    const first = decideWorkflow(workflow({}, spec), jobs, nowMs);
    expect(first.expiresMs).toBe(nowMs + 60_000);
    expect(decideWorkflow(workflow(first.status, spec), [], nowMs + 5000)).toEqual(first);
  });
});
