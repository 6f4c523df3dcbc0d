/**
 * Serves an object's history: a GET with `?versions=true` returns its recorded versions, newest first, even
 * if the object has been deleted. Permission to read the object includes its history.
 */
import { flagOf } from '../../meta/query-values.ts';
import { type Call, forbiddenToNode, keyOfCall } from '../call.ts';
import { type ApiResponse, jsonResponse } from '../http/request.ts';
import { versionsKey } from '../objects/keys.ts';
import { nodeNameOf } from '../user.ts';
import { historyStartTime, readOf } from '../writes/former-namespaces.ts';
import { readVersion } from '../writes/versions.ts';

export function isHistoryRequest({ verb, path, query }: Call): boolean {
  return verb === 'get' && path.subresource === undefined && flagOf(query, 'versions');
}

export async function handleHistoryRequest(call: Call): Promise<ApiResponse> {
  const { backend, served, user } = call;
  if (nodeNameOf(user) !== undefined)
    throw forbiddenToNode(call, 'node credentials cannot be used to read earlier versions of objects');
  const { items, revision } = await backend.store.list(versionsKey(served.kind, keyOfCall(call)));
  const since = (await historyStartTime(backend, readOf(call))) ?? '';
  const readable = items
    .map(readVersion)
    .filter(({ unreadable, time }) => unreadable === undefined && time >= since);
  const versions = readable.sort((left, right) => right.revision - left.revision);
  const changes = versions.filter(({ before }) => before !== undefined);
  const converted = await backend.converter.convert(
    served.kind,
    changes.map(({ before }) => before!),
    { version: served.kind.version, signal: call.request.signal },
  );
  for (const [index, change] of changes.entries()) change.before = converted[index]!;
  return jsonResponse(200, {
    apiVersion: 'gantry.dev/v1',
    kind: 'VersionList',
    metadata: { resourceVersion: String(revision) },
    items: versions,
  });
}
