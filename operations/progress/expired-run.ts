/**
 * Finds out how a run ended after `ttlSecondsAfterFinished` has deleted it. A run that is gone never counts as
 * successful without evidence, because a failed one expires in the same way.
 */
import { Event, type Resource } from '../../api/kinds/resources.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import type { Condition } from '../../api/meta/conditions.ts';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import type { WatchContext } from '../watch/streams.ts';
import { withoutProgramText } from '../why/redaction.ts';
import { finishedProgress, type Progress } from './progress.ts';

interface Run {
  resource: Resource<KubeObject>;
  object: AnyObject;
}

const replayTimeoutMs = 10_000;
const completedText = 'completed, and was deleted because of its ttlSecondsAfterFinished';
/** The reasons of the events that report the success of a `batch/v1` Job and of a Gantry job. */
const completionReasons = ['Completed', 'JobComplete'];

/** `run` is the last known state of an object that no longer exists. Returns undefined unless it is known to have ended. */
export async function expiredRunProgress(context: WatchContext, run: Run): Promise<Progress | undefined> {
  if (run.object.spec?.['ttlSecondsAfterFinished'] === undefined) return undefined;
  const known = resultOf(run.object);
  if (known) return known;
  const last = await lastState(context, run).catch(undefinedIf('Expired', 'Gone', 'Forbidden'));
  if (last === 'unknown') return { state: 'underway', text: 'was deleted; reading its result' };
  return last ? resultOf(last) : resultInEvents(context, run.object);
}

function resultOf({ status }: AnyObject): Progress | undefined {
  return finishedProgress(status?.['conditions'] as Condition[] | undefined, completedText);
}

/** Replays the changes since the known state. Returns `unknown` if the watch ends before it reaches the deletion. */
async function lastState(
  { client, clock, signal }: WatchContext,
  { resource, object }: Run,
): Promise<AnyObject | 'unknown'> {
  const { namespace, name, uid, resourceVersion } = object.metadata;
  const deadline = new AbortController();
  const timer = clock.after(replayTimeoutMs, () => deadline.abort());
  const ended = AbortSignal.any([signal, deadline.signal]);
  const selection = { namespace, fieldSelector: `metadata.name=${name}`, resourceVersion };
  try {
    for await (const event of client.watch(resource, { ...selection, signal: ended }))
      if (event.type === 'DELETED' && event.object.metadata.uid === uid) return event.object as AnyObject;
  } catch (error) {
    if (!ended.aborted) throw error;
  } finally {
    timer.cancel();
  }
  return 'unknown';
}

/** The API server keeps changes for minutes, and events for longer. */
async function resultInEvents(
  { client }: WatchContext,
  { metadata }: AnyObject,
): Promise<Progress | undefined> {
  const selection = { namespace: metadata.namespace, fieldSelector: `involvedObject.uid=${metadata.uid}` };
  const events = (await client.list(Event, selection).catch(undefinedIf('Forbidden')))?.items ?? [];
  if (events.some(({ reason = '' }) => completionReasons.includes(reason)))
    return { state: 'done', text: completedText };
  const warning = events.findLast(({ type }) => type === 'Warning');
  return (
    warning && {
      state: 'stuck',
      text: `was deleted after a warning: ${withoutProgramText(warning.message ?? '')}`,
    }
  );
}
