/** Follows the workloads of one release. */
import { setMaxListeners } from 'node:events';
import type { Fetched } from '../objects/object-source.ts';
import type { WatchContext } from '../watch/streams.ts';
import { type FollowOptions, followProgress } from './follow.ts';
import { rollsOutUnattended } from './readers.ts';

/** Follows the workloads among `applied` concurrently, and fails as soon as one of them does. */
export async function followTogether(
  context: WatchContext,
  applied: readonly Fetched[],
  { timeoutMs, onUpdate }: FollowOptions,
): Promise<void> {
  const workloads = applied.filter(({ object }) => rollsOutUnattended(object));
  const ended = new AbortController();
  const signal = AbortSignal.any([context.signal, ended.signal]);
  setMaxListeners(0, signal);
  const follow = ({ resource, object: { metadata: key } }: Fetched): Promise<void> =>
    followProgress(
      { ...context, signal },
      { resource, key },
      {
        since: key.generation,
        applied,
        timeoutMs,
        concurrency: workloads.length,
        onUpdate: (text) => ended.signal.aborted || onUpdate(text),
      },
    );
  await Promise.all(workloads.map(follow)).finally(() => ended.abort());
}
