/**
 * Serves watches of custom resources that have a conversion webhook. The watch hub, which distributes events
 * to watchers, serializes events synchronously and cannot wait for a webhook. It therefore emits objects in
 * their stored API version. This file converts the objects to the requested version, and serializes them in
 * the client's format.
 */
import { ApiError } from '../../meta/api-error.ts';
import { type AnyObject, keyOf } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { type EventFormat, type EventType, errorFrame } from '../responses/event-format.ts';
import { type Selection, selectsConverted } from '../watch/selection.ts';

/**
 * Returns the event serializer for the first stage of a watch that needs a conversion webhook. Serializers
 * are synchronous and cannot wait for a webhook, so this one writes each object in its stored API version.
 * The second stage, `convertedFrames`, calls the webhook and produces the events that the client receives.
 */
export function storedFormat({ bookmarkOf }: EventFormat): EventFormat {
  return {
    shareId: `stored/${bookmarkOf.kind}`,
    bookmarkOf,
    frame: (type, { bytes }) => Buffer.from(`{"type":"${type}","object":${bytes}}\n`),
  };
}

interface ConvertedWatch {
  call: Call;
  selection: Selection;
  format: EventFormat;
}

/**
 * Converts the objects in a stream of watch events to the requested API version. If the conversion webhook
 * fails, the stream ends with an ERROR event. The client then relists instead of missing events.
 */
export async function* convertedFrames(
  stored: AsyncIterable<Buffer>,
  watch: ConvertedWatch,
): AsyncGenerator<Buffer> {
  try {
    // Each chunk of the watch stream contains only whole lines, so it can be converted on its own.
    for await (const chunk of stored)
      yield* await convertLines(chunk.toString().split('\n').slice(0, -1), watch);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    yield errorFrame(error);
  }
}

async function convertLines(lines: readonly string[], watch: ConvertedWatch): Promise<Buffer[]> {
  const { backend, served, request } = watch.call;
  const events = lines.map((line) => ({
    line,
    ...(JSON.parse(line) as { type: string; object: AnyObject }),
  }));
  const changes = events.filter(({ type }) => type !== 'BOOKMARK' && type !== 'ERROR');
  const objects = changes.map(({ object }) => cached(object));
  const converted = await backend.converter.readAll(served.kind, objects, request.signal);
  const frames: Buffer[] = [];
  let next = 0;
  for (const event of events) {
    const frame =
      event === changes[next]
        ? await frameOf(event.type as EventType, converted[next++]!, watch)
        : Buffer.from(`${event.line}\n`);
    if (frame) frames.push(frame);
  }
  return frames;
}

/**
 * Builds the watch event to send to the client. If an update makes an object match the field selector, the
 * event is ADDED. If an update makes it stop matching, the event is DELETED.
 */
async function frameOf(
  type: EventType,
  object: CachedObject,
  { call, selection, format }: ConvertedWatch,
): Promise<Buffer | undefined> {
  const matches = selectsConverted(selection, object);
  if (type !== 'MODIFIED' || selection.convertedFields.length === 0)
    return matches ? format.frame(type, object) : undefined;
  const previous = await previousOf(object, call);
  const matched = selectsConverted(selection, previous);
  if (matches) return format.frame(matched ? 'MODIFIED' : 'ADDED', object);
  return matched ? format.frame('DELETED', previous) : undefined;
}

/**
 * Returns the object as it was before an update, to find out whether it matched the watch's field selector
 * then. If the update made it stop matching, the client gets this old state in a DELETED event. The old state
 * carries the update's resourceVersion, so that the client resumes its watch from the right point.
 */
function previousOf(
  { key, revision }: CachedObject,
  { backend, served, request }: Call,
): Promise<CachedObject> {
  const events = backend.cache.kind(served.kind).eventsAfter(revision - 1);
  const previous = events?.find((event) => event.revision === revision && event.object.key === key)?.previous;
  if (!previous) throw new ApiError('Expired', `too old resource version: ${revision}`);
  return backend.converter.read(served.kind, previous.atRevision(revision), request.signal);
}

function cached(object: AnyObject): CachedObject {
  const revision = Number(object.metadata.resourceVersion);
  return new CachedObject(keyOf(object), revision, Buffer.from(JSON.stringify(object)));
}
