/** Reads the recent log of a task, after that of the task that it replaced, and groups the lines by their pattern. */

import type { JournalEntry } from '../../../api/kinds/history/journal-entry.ts';
import { Task } from '../../../api/kinds/resources.ts';
import { journalOf } from '../../history/journal.ts';
import { readLog } from '../evidence.ts';
import type { Investigation } from '../investigation.ts';
import { isError, isHead } from '../log-errors.ts';
import { hiddenLogNote } from '../redaction.ts';
import { createdMs, indirectMs, lastStartMs } from './onset.ts';

/** The lines of a log that differ only in numbers and identifiers. */
export interface Pattern {
  /** The last such line, redacted. Empty if only the predecessor logged it, whose Secrets may have been others. */
  text: string;
  timesMs: number[];
  isTrouble: boolean;
}

export interface TimedLog {
  /** In the order of their first lines. */
  patterns: Pattern[];
  /** From when on the log is complete. */
  startMs: number;
  /** Whether it reaches back to the start of the container. */
  isComplete: boolean;
}

/** By the UID of the task. */
export type Logs = ReadonlyMap<string | undefined, TimedLog>;

/** A change in a log that is older than this has become the normal state. */
export const newMs = 1800_000;
/** One error with its stack trace can take dozens of lines, and the comparison needs the time before the errors. */
const tailLines = 3000;
const predecessorLines = 300;
const maxLogs = 10;
const shapeLength = 200;
const errorStatus = /(?<=[\s=:"])[45]\d\d(?=[\s,"}]|$)/;
const accessLine = /\b(GET|POST|PUT|PATCH|DELETE|HEAD|status)\b/;

/** Returns the logs that have arrived so far, without waiting for a node that hangs. */
export function arrivedLogs(investigation: Investigation): Promise<Map<string | undefined, TimedLog>> {
  return investigation.once('timed logs', async () => new Map());
}

export async function readLogs(
  tasks: readonly Task[],
  investigation: Investigation,
  signal: AbortSignal,
): Promise<Logs> {
  const logs = await arrivedLogs(investigation);
  const read = async (task: Task): Promise<void> => {
    const untilMs = investigation.scope.clock.now();
    if (!(await investigation.hideSecretsOf(task))) return investigation.warn(hiddenLogNote);
    // The predecessor's node may be gone, or have removed the log.
    const former = readPredecessor(task, investigation, signal).catch(() => []);
    const { lines } = await readLog(
      task,
      { container: task.spec.containers[0]!.name, tailLines, timestamps: true },
      investigation,
    );
    const isWhole = lines.length < tailLines / 2;
    const keep = (earlier: readonly string[]): void => {
      const entries = [
        ...entriesOf(earlier, untilMs).map((each) => ({ ...each, isOwn: false })),
        ...entriesOf(lines, untilMs).map((each) => ({ ...each, isOwn: true })),
      ];
      logs.set(task.metadata.uid, {
        patterns: patternsOf(entries, investigation.safe),
        isComplete: isWhole && earlier.length < predecessorLines,
        startMs: Math.min(entries[0]?.timeMs ?? untilMs, isWhole ? lastStartMs(task) : untilMs),
      });
    };
    keep([]);
    const earlier = isWhole ? await former : [];
    if (earlier.length > 0) keep(earlier);
  };
  const running = tasks.filter(
    ({ status }) => status.phase === 'Running' && status.containerStatuses?.[0]?.state.running,
  );
  await Promise.all(
    running
      .slice(0, maxLogs)
      .map((task) =>
        investigation.once(`timed log ${task.metadata.uid}`, () =>
          investigation.optional('the log', read(task)),
        ),
      ),
  );
  return logs;
}

/** Returns the end of the log of the task that a new task has replaced. */
async function readPredecessor(
  task: Task,
  investigation: Investigation,
  signal: AbortSignal,
): Promise<string[]> {
  const { client, clock } = investigation.scope;
  const [{ namespace }, { job }] = [task.metadata, task.spec];
  if (namespace === undefined || job === undefined || clock.now() - createdMs(task) > newMs) return [];
  const range = { from: createdMs(task) - indirectMs, to: createdMs(task) + indirectMs };
  let last: JournalEntry | undefined;
  for await (const entry of journalOf(client, { ...range, namespace, kind: Task.kind, job }, signal))
    if (entry.what === 'Ended' && Date.parse(entry.startTime ?? '') < createdMs(task)) last = entry;
  const { name = '', uid, node } = last ?? {};
  if (uid === undefined || node === undefined) return [];
  const query = { container: task.spec.containers[0]!.name, tailLines: predecessorLines, timestamps: true };
  return (await readLog({ metadata: { namespace, name } }, { ...query, ended: { uid, node } }, investigation))
    .lines;
}

interface Entry {
  timeMs: number;
  text: string;
}

/** Leaves out the lines after `untilMs`, because the probes of the other methods can cause them. */
function entriesOf(lines: readonly string[], untilMs: number): Entry[] {
  return lines.flatMap((line) => {
    const [, time = '', text = ''] = /^(\d{4}-\S+) (.*)/.exec(line) ?? [];
    return isHead(text) && Date.parse(time) <= untilMs ? { timeMs: Date.parse(time), text } : [];
  });
}

function patternsOf(
  entries: readonly (Entry & { isOwn: boolean })[],
  safe: (text: string) => string,
): Pattern[] {
  const statusOf = (text: string): string => (accessLine.test(text) && errorStatus.exec(text)?.[0]) || '';
  const shapeOf = ({ text }: Entry): string =>
    statusOf(text) + text.replace(/\w+/g, (word) => (/\d/.test(word) ? '#' : word)).slice(0, shapeLength);
  return [...Map.groupBy(entries, shapeOf).values()].map((same) => {
    const { text, isOwn } = same.at(-1)!;
    return {
      text: isOwn ? safe(text) : '',
      timesMs: same.map(({ timeMs }) => timeMs).sort((left, right) => left - right),
      isTrouble: isError(text) || statusOf(text) !== '',
    };
  });
}
