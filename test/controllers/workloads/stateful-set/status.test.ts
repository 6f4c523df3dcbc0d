/**
 * Tests the revisions in a StatefulSet's status, which clients use to decide whether a rollout is complete.
 */
import { expect, test } from 'vitest';
import type { StatefulSet } from '../../../../api/kinds/resources.ts';
import type { TaskFacts } from '../../../../controllers/workloads/job/task-facts.ts';
import type { Versions } from '../../../../controllers/workloads/stateful-set/decide-job.ts';
import { statefulSetStatus } from '../../../../controllers/workloads/stateful-set/status.ts';

const set = {
  metadata: { name: 'db' },
  spec: { replicas: 2, updateStrategy: { type: 'RollingUpdate' } },
  status: {},
} as StatefulSet;
const versions = {
  update: { metadata: { name: 'new' } },
  current: { metadata: { name: 'old' } },
} as Versions;

function pod(revision: string, facts: Partial<TaskFacts> = {}): TaskFacts {
  const task = { metadata: { labels: { 'controller-revision-hash': revision } } };
  return { task, live: true, ready: true, available: true, over: false, ...facts } as TaskFacts;
}

test.each([
  ['while the last old pod ends', [pod('new'), pod('old', { live: false })], 'old'],
  ['before another one has taken its place', [pod('new')], 'old'],
  ['before that is ready', [pod('new'), pod('new', { ready: false })], 'old'],
  ['when all are new and ready', [pod('new'), pod('new')], 'new'],
])('a StatefulSet reports the right currentRevision %s', (_when, facts, currentRevision) => {
  expect(statefulSetStatus(set, versions, facts)).toMatchObject({ currentRevision, updateRevision: 'new' });
});
