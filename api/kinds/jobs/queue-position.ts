/**
 * Presents the position and estimated start of a job that waits in its queue (`status.waiting`). The functions
 * read only the job, so they work for every user who can read it.
 */
import { humanDuration } from '../../../lib/duration.ts';

export const noEstimateReasons = [
  'UnknownDuration',
  'TooFarBack',
  'ExceedsCapacity',
  'QueueInactive',
  'Unschedulable',
] as const;
export type NoEstimateReason = (typeof noEstimateReasons)[number];

export interface Waiting {
  position: number;
  estimatedStartTime?: string;
  reason?: NoEstimateReason;
}

interface QueuedJob {
  spec: { queue?: string };
  status: { waiting?: Waiting };
}

/** The first queue position that is rounded. Lower positions are exact. */
export const firstRounded = 10;

/**
 * Rounds a position down to one significant digit. When the first of 10,000 jobs starts, the rounded position
 * changes for 37 jobs instead of all.
 */
export function roundedPosition(position: number): number {
  return position - (position % 10 ** (String(position).length - 1));
}

/** Returns a text such as `3`, or `200+` for the positions 200 to 299. */
export function positionText({ position }: Waiting): string {
  return position < firstRounded ? `${position}` : `${position}+`;
}

/** Returns a text such as `in 12m`, or undefined if there is no estimate. */
export function startText({ estimatedStartTime }: Waiting, nowMs: number): string | undefined {
  if (estimatedStartTime === undefined) return undefined;
  const leftMs = Date.parse(estimatedStartTime) - nowMs;
  return leftMs < 1000 ? 'soon' : `in ${humanDuration(leftMs)}`;
}

const reasonTexts: Record<NoEstimateReason, string> = {
  UnknownDuration: 'the work ahead of it has no deadline and no finished tasks to compare with',
  TooFarBack: 'too much work is ahead of it',
  ExceedsCapacity: "it needs more than the queue's limit or the capacity that the queues share",
  QueueInactive: 'the queue admits no tasks, because it is being deleted or has no valid parent',
  Unschedulable: 'its tasks cannot be placed on a node',
};

/**
 * Returns a text such as `position 3 in queue research, estimated start in 12m`, or undefined if the job does
 * not wait in a queue.
 */
export function queuePositionText(
  { spec, status: { waiting } }: QueuedJob,
  nowMs: number,
): string | undefined {
  if (!waiting) return undefined;
  const start = startText(waiting, nowMs);
  const estimate = start
    ? `estimated start ${start}`
    : `no estimated start (${reasonTexts[waiting.reason ?? 'UnknownDuration']})`;
  return `position ${positionText(waiting)} in queue ${spec.queue}, ${estimate}`;
}
