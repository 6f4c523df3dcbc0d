/**
 * Tells people why tasks were evicted: an Event for each, from the server that ended them. A scheduler would need a
 * request for every victim.
 *
 * Invariant: an eviction stands, whether or not its Event can be written.
 */
import { anyKind } from '../../kinds/define-kind.ts';
import { type Event, eventKind } from '../../kinds/history/event.ts';
import { apiVersionOf, names } from '../../kinds/names.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { type AnyObject, keyOf, timestamp } from '../../meta/object-meta.ts';
import type { Backend } from '../call.ts';
import { stampObject } from '../objects/object-lifecycle.ts';
import { mapConcurrently } from '../transactions/concurrency.ts';

const kind = anyKind(eventKind);
const atOnce = 32;
const maxMessageLength = 1024;

interface Teller {
  /** Who decided it. */
  component: string;
  type: Event['type'];
}

/** `victims` as they were told to end, with the reason in their status. */
export async function reportEvictions(
  { objects, clock, random, logger }: Pick<Backend, 'objects' | 'clock' | 'random' | 'logger'>,
  victims: readonly Task[],
  teller: Teller,
): Promise<void> {
  await mapConcurrently(victims, atOnce, async (victim) => {
    const event = evictionEvent(victim, teller, clock.now());
    stampObject(event, { nowMs: clock.now(), random });
    try {
      await objects.create(kind, event, { dryRun: false });
    } catch (error) {
      logger.warn({ task: keyOf(victim), err: error }, 'event of an eviction not written');
    }
  });
}

/** A task is evicted once, so its uid names the Event. */
function evictionEvent(
  { metadata, spec, status }: Task,
  { component, type }: Teller,
  nowMs: number,
): AnyObject {
  const { namespace, name, uid = '' } = metadata;
  const { reason, message = '' } = status;
  const time = timestamp(nowMs);
  return {
    apiVersion: apiVersionOf(names.Event),
    kind: names.Event.kind,
    metadata: { namespace, name: `${name.slice(0, 216)}.${uid}` },
    involvedObject: { apiVersion: apiVersionOf(names.Task), kind: names.Task.kind, namespace, name, uid },
    ...(spec.nodeName === undefined ? {} : { related: { kind: names.Node.kind, name: spec.nodeName } }),
    type,
    reason,
    message: message.slice(0, maxMessageLength),
    source: { component },
    reportingComponent: component,
    count: 1,
    firstTimestamp: time,
    lastTimestamp: time,
  } as AnyObject;
}
