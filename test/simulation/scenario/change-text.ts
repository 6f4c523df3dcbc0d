/** Describes a write to the store in one line of a trace. */
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { Change } from '../world/store.ts';

const omitted = /managedFields|last-applied|last(Transition|Heartbeat|Update|Probe)Time|imageID|containerID/;

function differences(before: unknown, after: unknown, path: string): string[] {
  if (omitted.test(path) || JSON.stringify(before) === JSON.stringify(after)) return [];
  if (!(before instanceof Object && after instanceof Object))
    return [`${path}=${JSON.stringify(after)?.slice(0, 300)}`];
  return Object.keys({ ...before, ...after }).flatMap((key) =>
    differences(Reflect.get(before, key), Reflect.get(after, key), `${path}.${key}`),
  );
}

export function describeChange({ before, after, revision }: Change): string {
  const object = (after ?? before)!;
  if (object.kind === 'Event') {
    const [reason, message] = ['reason', 'message'].map((field) => Reflect.get(object, field));
    return `Event ${keyOf(object)} ${reason}: ${message}`;
  }
  const what = before && after ? differences(before, after, '').join(' ') : after ? 'created' : 'removed';
  return `${object.kind} ${keyOf(object)} @${revision} ${what}`;
}
