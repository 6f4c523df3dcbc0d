/**
 * Records every input to the scheduler, and replays such recordings. A replay that makes the same decisions
 * as the original run shows that the scheduler is deterministic. A recording can also be replayed with
 * another scheduler profile or version, to see how that profile or version would have handled the same
 * cluster.
 *
 * The format is JSON Lines: first the profile, then one `[milliseconds, method, …arguments]` per call. The
 * line for a `decide` call ends with the placements that the call made.
 */
import { ApiError } from '../api/meta/api-error.ts';
import { messageOf } from '../lib/errors.ts';
import type { Batch } from './batch.ts';
import type { Profile } from './core/profile.ts';
import { SchedulerCore, type SchedulerCoreOptions } from './scheduler-core.ts';

type Input =
  'setTime' | 'set' | 'remove' | 'decide' | 'bound' | 'bindFailed' | 'evictionFailed' | 'pluginOff';
type Call = [atMs: number, input: Input, ...asked: unknown[]];
/** The node of each placed task, by the task's `namespace/name`. */
type Places = Record<string, string>;

const inputs: ReadonlySet<string | symbol> = new Set<Input>([
  'set',
  'setTime',
  'remove',
  'decide',
  'bound',
  'bindFailed',
  'evictionFailed',
  'pluginOff',
]);

/**
 * Creates a scheduler core that records every method call that can affect a decision. Each such call is
 * passed to `write` as one line of JSON.
 */
export function recorded(options: SchedulerCoreOptions, write: (line: string) => void): SchedulerCore {
  let nowMs = 0;
  const core = new SchedulerCore({ ...options, clock: { monotonicMs: () => nowMs } });
  return new Proxy(core, {
    get(target, name: keyof SchedulerCore) {
      const member = target[name] as unknown;
      if (typeof member !== 'function') return member;
      return (...args: unknown[]) => {
        nowMs = options.clock.monotonicMs();
        const result: unknown = member.apply(target, args);
        if (!inputs.has(name)) return result;
        const call: Call = [nowMs, name as Input, ...args];
        write(JSON.stringify(name === 'decide' ? [...call, placesOf(result as Batch)] : call));
        return result;
      };
    },
  });
}

function placesOf({ placed }: Batch): Places {
  return Object.fromEntries(placed.map(({ queued, node }) => [queued.task.key, node]));
}

export interface Replay {
  placed: number;
  /**
   * The tasks that the replay placed differently from the recording, with only the first difference for each
   * task. `recorded` is the task's node in the recording, and `now` is its node in the replay. Either is
   * undefined if the task was not placed.
   */
  differences: { task: string; recorded: string | undefined; now: string | undefined }[];
  decisionHash: string;
}

/**
 * Replays a recording of the scheduler's inputs and decisions, as written by the `recorded` function. If a
 * line of the recording is malformed, throws ApiError BadRequest with the line number.
 */
export async function replay(
  lines: AsyncIterable<string> | Iterable<string>,
  options: Omit<SchedulerCoreOptions, 'clock'> & { profile: Profile },
): Promise<Replay> {
  let nowMs = 0;
  const core = new SchedulerCore({ ...options, clock: { monotonicMs: () => nowMs } });
  const differing = new Map<string, Replay['differences'][number]>();
  let [placed, number] = [0, 0];
  for await (const line of lines) {
    number++;
    const [atMs, input, ...args] = parsed(line, number);
    nowMs = atMs;
    if (input !== 'decide') {
      (core[input] as (...args: unknown[]) => void)(...args);
      continue;
    }
    const [max, before] = args as [number, Places];
    const now = placesOf(core.decide(max));
    placed += Object.keys(now).length;
    for (const task of new Set([...Object.keys(before), ...Object.keys(now)]))
      if (before[task] !== now[task] && !differing.has(task))
        differing.set(task, { task, recorded: before[task], now: now[task] });
  }
  return { placed, differences: [...differing.values()], decisionHash: core.decisionHash };
}

function parsed(line: string, number: number): Call {
  try {
    const call = JSON.parse(line) as Call;
    if (Array.isArray(call) && typeof call[0] === 'number' && inputs.has(call[1])) return call;
  } catch (error) {
    throw new ApiError('BadRequest', `line ${number} of the recording: ${messageOf(error)}`);
  }
  throw new ApiError(
    'BadRequest',
    `line ${number} of the recording is not a valid entry; expected a JSON array [milliseconds, method, ...arguments], as written by the scheduler's --record flag`,
  );
}
