/** Compares what programs log now with what they logged while they worked. Pure functions. */
import type { Task } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { age } from '../../../lib/terminal/age.ts';
import { Remedies, workloadOf } from '../causes/remedies.ts';
import { idOf, referenceTo } from '../diagnosis.ts';
import { serverTasks } from '../failure.ts';
import { tellingLine } from '../log-errors.ts';
import type { Difference, Fault } from '../methods/method.ts';
import type { ObjectGraph } from '../object-graph.ts';
import { clockSkewMs, type Inquiry, promptMs } from './onset.ts';
import { type Logs, newMs, type Pattern, type TimedLog } from './timed-logs.ts';

const maxQuote = 200;
const minRepeats = 3;
/** A line that has not recurred for this long describes the past. */
const currentMs = 30_000;

const firstMs = ({ timesMs }: Pattern): number => timesMs[0]!;
const lastMs = ({ timesMs }: Pattern): number => timesMs.at(-1)!;
const agoText = (timeMs: number, nowMs: number): string => age(timestamp(timeMs), nowMs);

function quote({ text }: Pattern): string {
  const line = text.replace(/^[\d\s:.,TZ/+-]{8,}(UTC )?(\[\d+\] )?/, '').replace(/\s+/g, ' ');
  // Cut between words, because a part of a Secret's value could not be redacted.
  return `'${line.length > maxQuote ? line.slice(0, maxQuote).replace(/\S*$/, '…') : line}'`;
}

function ongoingTrouble({ patterns }: TimedLog, nowMs: number): Pattern[] {
  return patterns.filter(
    (each) =>
      each.isTrouble &&
      each.text !== '' &&
      each.timesMs.length >= minRepeats &&
      nowMs - lastMs(each) <= currentMs,
  );
}

function mostTelling(patterns: readonly Pattern[]): Pattern | undefined {
  const byCount = patterns.toSorted((left, right) => left.timesMs.length - right.timesMs.length);
  const line = tellingLine(byCount.map(({ text }) => text));
  return byCount.find(({ text }) => text === line);
}

/** Returns whether a log shows a program that fails or one that works, or undefined if it shows neither. */
export function logVerdict(log: TimedLog | undefined, nowMs: number): 'Failing' | 'Working' | undefined {
  if (log && ongoingTrouble(log, nowMs).length > 0) return 'Failing';
  const current = log?.patterns.filter((each) => each.text !== '' && nowMs - lastMs(each) <= currentMs) ?? [];
  return current.length > 0 && !current.some(({ isTrouble }) => isTrouble) ? 'Working' : undefined;
}

/** Finds errors that a task with a healthy status has begun to repeat, and a busy log that has stopped. */
export function logFaults(task: Task, log: TimedLog, graph: ObjectGraph): Fault[] {
  const { nowMs } = graph;
  const common = {
    certainty: 'Suspected' as const,
    isSymptom: true,
    at: task,
    origin: idOf(workloadOf(task, graph)),
    inspect: new Remedies(task, graph).run('Read the whole log', 'logs'),
  };
  const isNew = (each: Pattern): boolean =>
    nowMs - firstMs(each) <= newMs && (log.isComplete || firstMs(each) > log.startMs + currentMs);
  const error = mostTelling(ongoingTrouble(log, nowMs).filter(isNew));
  if (error) {
    const message = `task ${task.metadata.name} has logged ${quote(error)} ${error.timesMs.length} times in ${agoText(firstMs(error), nowMs)}`;
    return [{ ...common, reason: 'NewErrors', message, sinceMs: firstMs(error) }];
  }
  const silence = silenceOf(log, nowMs);
  if (!silence) return [];
  const message = `task ${task.metadata.name} is running, but has stopped logging ${silence.text ? quote(silence) : 'what its predecessor logged steadily until'} ${agoText(lastMs(silence), nowMs)} ago; it hangs, or gets no work`;
  return [{ ...common, reason: 'Silent', message, sinceMs: lastMs(silence) }];
}

/** Returns the most frequent line if it came steadily, and then not for much longer than any earlier pause. */
function silenceOf({ patterns }: TimedLog, nowMs: number): Pattern | undefined {
  const [main] = patterns.toSorted((left, right) => right.timesMs.length - left.timesMs.length);
  if (!main || main.isTrouble || main.timesMs.length < 10 || lastMs(main) - firstMs(main) < 10_000)
    return undefined;
  // A new version may just word its lines differently, and a server that has changed its role logs other ones.
  const isSuccessor = (each: Pattern): boolean =>
    (main.text === '' ||
      (!each.isTrouble && lastMs(each) - firstMs(each) >= currentMs / 2 && firstMs(each) >= lastMs(main))) &&
    each.timesMs.length >= minRepeats &&
    nowMs - lastMs(each) <= currentMs;
  if (patterns.some(isSuccessor)) return undefined;
  const times = main.timesMs.slice(-50);
  const longestPauseMs = Math.max(...times.slice(1).map((timeMs, at) => timeMs - times[at]!));
  const silentMs = nowMs - lastMs(main);
  return silentMs > Math.max(currentMs, 5 * longestPauseMs) && silentMs < newMs ? main : undefined;
}

/** Adds the line that always follows an error, because many servers give the reason only there. */
function withDetail(error: Pattern, patterns: readonly Pattern[]): Pattern[] {
  const next = patterns[patterns.indexOf(error) + 1];
  const follows =
    next && next.timesMs.length === error.timesMs.length && firstMs(next) - firstMs(error) < 100;
  return follows ? [error, next] : [error];
}

/** Quotes the lines that the failing task and its servers had not logged before the failure. */
export function logDifferences(logs: Logs, { failure, graph }: Inquiry): Difference[] {
  const { task, onsetMs, dependencies, implicated, measured } = failure;
  const newIn = (each: Task): Pattern[] =>
    (logs.get(each.metadata.uid)?.patterns ?? []).filter(
      (one) => one.text !== '' && !(firstMs(one) < onsetMs - promptMs),
    );
  const troubleIn = (each: Task): Pattern | undefined =>
    mostTelling(
      newIn(each).filter(
        (one) => one.isTrouble && one.timesMs.length > 1 && graph.nowMs - lastMs(one) <= 2 * currentMs,
      ),
    );
  const own = task && measured?.reason !== 'NewErrors' ? troubleIn(task) : undefined;
  const servers = serverTasks([implicated ?? [], dependencies].flat(), graph);
  const ofServers = servers.flatMap((server): Difference[] => {
    const error = troubleIn(server);
    // A server often logs the command or the event that changed its behavior, before its first error.
    const hasPast = (logs.get(server.metadata.uid)?.startMs ?? Number.NaN) < onsetMs - promptMs;
    const firstTrouble = newIn(server).findIndex(({ isTrouble }) => isTrouble);
    const event = newIn(server)
      .slice(0, firstTrouble < 0 ? undefined : firstTrouble)
      .filter((one) => hasPast && one.timesMs.length === 1 && firstMs(one) <= onsetMs + clockSkewMs)
      .at(-1);
    if (!error && !event) return [];
    const origin = idOf(workloadOf(server, graph));
    const parts = [
      ...(error ? [`now logs ${withDetail(error, newIn(server)).map(quote).join(' with ')}`] : []),
      ...(event ? [`logged ${quote(event)} as the failure began`] : []),
    ];
    const fact = `${referenceTo(origin)} ${parts.join(', and ')}`;
    const inspect = new Remedies(server, graph).run("Read the dependency's log", 'logs');
    return [
      { tie: 'Possible', origin, fact, isContext: true, suspicion: error && fact, timeMs: onsetMs, inspect },
    ];
  });
  if (!task || !own) return ofServers;
  const fact = `task ${task.metadata.name} now logs ${quote(own)}`;
  return [
    { tie: 'Possible', origin: idOf(workloadOf(task, graph)), fact, isContext: true, timeMs: graph.nowMs },
    ...ofServers,
  ];
}
