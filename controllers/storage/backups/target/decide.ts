/**
 * Decides the next step in checking a BackupTarget. Pure functions.
 *
 * One node creates a marker repository in the target, and a second node must find it. This detects a directory that
 * the nodes do not share. The check runs again when the Secret changes, and once a minute after a failure.
 */
import { isDeepStrictEqual } from 'node:util';
import { targetSecretKeys } from '../../../../api/kinds/backups/backup-names.ts';
import { systemNamespace } from '../../../../api/kinds/names.ts';
import type { BackupTarget, Secret, Task } from '../../../../api/kinds/resources.ts';
import { isInterruption } from '../../../../api/kinds/tasks/container-health.ts';
import {
  type Condition,
  conditionOf,
  type Explanation,
  withCondition,
} from '../../../../api/meta/conditions.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { isFromWrongClock } from '../../../../lib/next-deadline.ts';
import { outcomeWithField, pendingTaskPollMs } from '../task-outcome.ts';

type Status = BackupTarget['status'];

export interface TargetFacts {
  secret: Secret | undefined;
  task: Task | undefined;
  /** The nodes that can run the check, in order of preference. */
  nodes: readonly string[];
  nowMs: number;
}

/** The writes of one step, which are made in one transaction. */
export interface TargetStep {
  status?: Status;
  startOn?: string;
  deletesTask?: boolean;
  requeueAfterMs?: number;
}

const nodesToCheck = 2;
const retryMs = 60_000;

export function decideTarget(target: BackupTarget, facts: TargetFacts): TargetStep {
  const { secret, task, nodes, nowMs } = facts;
  const { status } = target;
  const { checkedNodes = [] } = status;
  const ready = conditionOf(status.conditions, 'Ready');
  const secretVersion = secret?.metadata.resourceVersion ?? '';
  const problem = secretProblem(target, secret);
  if (status.secretVersion !== secretVersion) {
    const reset = { ...status, secretVersion, checkedNodes: [] };
    const next = withReady(reset, problem ? { status: 'False', ...problem } : checking, nowMs);
    return { status: next, deletesTask: task !== undefined };
  }
  if (task?.metadata.deletionTimestamp !== undefined) return {};
  if (task) return checkResult(status, task, nowMs);
  if (problem || ready?.status === 'True') return {};
  const checkedMs = Date.parse(ready?.lastHeartbeatTime ?? '');
  const waitMs = isFromWrongClock(checkedMs, nowMs) ? 0 : checkedMs + retryMs - nowMs;
  if (waitMs > 0) return { requeueAfterMs: waitMs };
  const node = nodes.find((name) => !checkedNodes.includes(name));
  if (node !== undefined && checkedNodes.length < nodesToCheck) return { startOn: node };
  const next = withReady(status, checkedNodes.length === 0 ? noNode : opened(checkedNodes), nowMs);
  return isDeepStrictEqual(next, status) ? {} : { status: next };
}

function checkResult(status: Status, task: Task, nowMs: number): TargetStep {
  const outcome = outcomeWithField(task, 'id', nowMs);
  if (outcome.state === 'active') return { requeueAfterMs: pendingTaskPollMs };
  if (outcome.state === 'failed') {
    // The check starts again at once, because it has learned nothing about the target.
    if (isInterruption(task.status.containerStatuses?.[0]?.state.terminated)) return { deletesTask: true };
    const { reason, message } = outcome;
    const failed = { status: 'False', reason, message, lastHeartbeatTime: timestamp(nowMs) } as const;
    return { status: withReady(status, failed, nowMs), deletesTask: true };
  }
  const repositoryId = String(outcome.output['id']);
  const checkedNodes = [...(status.checkedNodes ?? []), task.spec.nodeName ?? ''];
  return { status: withReady({ ...status, repositoryId, checkedNodes }, checking, nowMs), deletesTask: true };
}

type Readiness = Omit<Condition, 'type'>;

const checking: Readiness = {
  status: 'Unknown',
  reason: 'Checking',
  message: 'nodes are opening the target',
};
const noNode: Readiness = { status: 'False', reason: 'NoNode', message: 'no ready node can hold volumes' };

function opened(nodes: readonly string[]): Readiness {
  return { status: 'True', reason: 'Opened', message: `checked from ${nodes.join(' and ')}` };
}

function withReady(status: Status, readiness: Readiness, nowMs: number): Status {
  return { ...status, conditions: withCondition(status.conditions, { type: 'Ready', ...readiness }, nowMs) };
}

function secretProblem({ spec }: BackupTarget, secret: Secret | undefined): Explanation | undefined {
  const name = `Secret ${systemNamespace}/${spec.secretName}`;
  if (!secret) return { reason: 'SecretNotFound', message: `${name} not found` };
  const { password, accessKeyId, secretAccessKey } = targetSecretKeys;
  const required = spec.s3 && !spec.s3.instanceRole ? [password, accessKeyId, secretAccessKey] : [password];
  const missing = required.find((key) => !secret.data?.[key]);
  return missing === undefined
    ? undefined
    : { reason: 'InvalidSecret', message: `${name} has no key "${missing}"` };
}
