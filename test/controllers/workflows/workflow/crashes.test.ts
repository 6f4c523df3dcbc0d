// @module-tag ci
/**
 * Runs random workflows to their end and retries them, once undisturbed and once with crashes, lost responses
 * and stale caches. Both runs must start the same jobs, each only after its predecessors, with the same result.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Job } from '../../../../api/kinds/resources.ts';
import { isWorkflowFinished } from '../../../../api/kinds/workflows/workflow-state.ts';
import { ended, isActive, job, service, stepOf, terminated, WorkflowCluster } from './workflow-cluster.ts';

const stepChoices = fc.record({
  type: fc.constantFrom('job', 'job', 'job', 'service', 'approval', 'workflow'),
  after: fc.uniqueArray(fc.nat(6), { maxLength: 2 }),
  when: fc.constantFrom('Succeeded', 'Succeeded', 'Succeeded', 'Ended', 'Failed'),
  isWanted: fc.constantFrom(true, true, true, true, false),
  failsOnce: fc.constantFrom(false, false, true),
});
type StepChoice = typeof stepChoices extends fc.Arbitrary<infer T> ? T : never;

const disturbances = fc.record({
  fault: fc.constantFrom('crashBefore', 'crashAfter', 'lostAnswer', 'conflict', 'staleCache'),
  nth: fc.integer({ min: 1, max: 5 }),
});
type Disturbance = typeof disturbances extends fc.Arbitrary<infer T> ? T : never;

function stepsOf(choices: readonly StepChoice[]) {
  const steps = choices.map(({ type, after, when, isWanted }, index) => ({
    name: `s${index}`,
    after: index === 0 ? [] : [...new Set(after.map((other) => `s${other % index}`))],
    ...(index > 0 && after.length > 0 ? { when } : {}),
    if: `${isWanted}`,
    ...{
      job: { job },
      service: { job: service },
      approval: { approval: {} },
      workflow: { workflow: { template: `t${index}` } },
    }[type],
  }));
  return [...steps, { name: 'last', after: steps.map(({ name }) => name), job }];
}

interface Scenario {
  choices: readonly StepChoice[];
  /** Skipped steps that make the run large enough for its status to be written in batches. */
  padding: number;
}

async function play({ choices, padding }: Scenario, faults: readonly Disturbance[]) {
  const wf = await WorkflowCluster.start();
  try {
    const steps = stepsOf(choices);
    for (const [index, { type }] of choices.entries())
      if (type === 'workflow')
        await wf.addTemplate(`t${index}`, {
          steps: [
            { name: 'inner', job },
            { name: `s${index}-end`, after: ['inner'], job },
          ],
        });
    const skipped = Array.from({ length: padding }, (_, index) => ({
      name: `p${index}`,
      if: 'false',
      approval: {},
    }));
    await wf.create({ steps: [...steps, ...skipped], onExit: [{ name: 'exit', job }] });
    const toFail = new Set(
      choices.flatMap(({ failsOnce }, index) => (failsOnce ? [`s${index}`, `s${index}-end`] : [])),
    );
    const pending = [...faults];
    const results: string[] = [];
    for (let round = 0; results.length === 0 || results.at(-1)!.startsWith('Failed'); round++) {
      expect(round, await wf.summary()).toBeLessThan(300);
      const next = pending.shift();
      if (next?.fault === 'staleCache') wf.faulty.holdStreams();
      else if (next) wf.faulty.inject({ fault: next.fault, nth: next.nth });
      const jobs = await wf.jobs();
      expectOrder(steps, jobs);
      await playJobs(wf, jobs, toFail);
      const status = await wf.status();
      for (const { name, reason, approval } of status.steps ?? [])
        if (reason === 'WaitingForApproval' && !approval)
          await wf.act('approval', { step: name, decision: toFail.delete(name) ? 'Rejected' : 'Approved' });
      if (isWorkflowFinished({ status })) {
        expect((await wf.jobs()).filter(isActive)).toEqual([]);
        results.push(await wf.summary());
        if (status.phase === 'Failed') await wf.act('retry');
      }
      await wf.cluster.clock.advance(next?.fault === 'staleCache' ? 6000 : 500);
      wf.faulty.releaseStreams();
      if (wf.faulty.crashed) await wf.restartController();
    }
    return { results, jobs: (await wf.jobs()).map(({ metadata }) => metadata.name).sort() };
  } finally {
    await wf.stop();
  }
}

/** Checks that no step has two active jobs, and that no batch job is active beside one that it waits for. */
function expectOrder(steps: readonly { name: string; after: string[] }[], jobs: readonly Job[]): void {
  const active = jobs.filter(isActive).filter((one) => stepOf(one) !== 'inner');
  const batches = new Set(active.filter(({ spec }) => spec.type === 'Batch').map(stepOf));
  expect(new Set(active.map(stepOf)).size).toBe(active.length);
  if (batches.has('exit')) expect(active).toHaveLength(1);
  for (const { name, after } of steps)
    if (batches.has(name)) expect(after.filter((other) => batches.has(other))).toEqual([]);
}

async function playJobs(wf: WorkflowCluster, jobs: readonly Job[], toFail: Set<string>): Promise<void> {
  for (const one of jobs.filter(isActive)) {
    if (one.spec.suspend) await wf.setStatus(one, terminated);
    else if (one.spec.type === 'Service') await wf.setStatus(one, { readyReplicas: 1 });
    else await wf.setStatus(one, ended(toFail.delete(stepOf(one)) ? 'Failed' : 'Complete'));
  }
}

test('crashes and stale caches change neither the result of a workflow nor the jobs that it starts', async () => {
  const scenarios = fc.record({
    choices: fc.array(stepChoices, { minLength: 3, maxLength: 7 }),
    padding: fc.constantFrom(0, 0, 100),
  });
  await fc.assert(
    fc.property(
      scenarios,
      fc.array(disturbances, { minLength: 15, maxLength: 30 }),
      async (scenario, faults) => {
        expect(await play(scenario, faults)).toEqual(await play(scenario, []));
      },
    ),
    { numRuns: 15, endOnFailure: true },
  );
}, 120_000);
