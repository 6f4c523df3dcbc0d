/** A setup file that records the state of a file's clusters at its first failure. SummaryReporter prints it. */
import { afterEach, type RunnerTask, TestRunner } from 'vitest';
import { collectEvidence, startTracking } from '../kit/cluster-evidence.ts';

declare module 'vitest' {
  interface TaskMeta {
    evidence?: string;
  }
}

const { file } = TestRunner.getCurrentSuite();
let recording: Promise<void> | undefined;

const hasFailed = (task: RunnerTask): boolean =>
  task.result?.state === 'fail' || (task.type === 'suite' && task.tasks.some(hasFailed));

async function recordIfFailed(): Promise<void> {
  if (!hasFailed(file)) return;
  recording ??= collectEvidence().then((evidence) => {
    file.meta.evidence = evidence;
  });
  await recording;
}

startTracking(recordIfFailed);
afterEach(recordIfFailed);
