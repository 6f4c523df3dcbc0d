/** Formats the parts of a step's row that `describe`, `why` and `--watch` share. */
import { elapsedMs, type StepSummary } from '../../api/kinds/workflows/step-summaries.ts';
import { humanDuration } from '../../lib/duration.ts';
import type { FanOutProgress } from '../../operations/workflows/fan-out-progress.ts';

const maxLength = 300;

/** Shortens a message or value, which may be long and contain line breaks, to fit one row. */
export function oneLine(text: string): string {
  const line = text.trim().replaceAll(/\s+/g, ' ');
  return line.length > maxLength ? `${line.slice(0, maxLength)}…` : line;
}

export function durationText(step: StepSummary, nowMs: number): string {
  const ms = elapsedMs(step, nowMs);
  return ms === undefined ? '' : humanDuration(ms);
}

/** Returns a text such as `40/100 items complete, 8 running`. It is empty unless the step is a running fan-out. */
export function progressText({ phase, child = '' }: StepSummary, progress?: FanOutProgress): string {
  const items = phase === 'Running' && progress?.get(child);
  return items ? `${items.succeeded}/${items.total} items complete, ${items.running} running` : '';
}
