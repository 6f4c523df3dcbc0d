/** The recent versions of an object, each with its author and its diff. */
import type { Client } from '../../../client/client.ts';
import { authorOf, changeText } from '../../../operations/history/change-summary.ts';
import { versionsOf } from '../../../operations/history/object-history.ts';
import type { Version } from '../../../operations/history/recorded-versions.ts';
import type { Located } from '../../../operations/objects/object-source.ts';
import type { ObjectVersion } from '../../protocol/http.ts';
import { imagesOf } from '../../protocol/workloads.ts';
import { isSecret, objectDiff, shownObject } from './shown-object.ts';

/** How many versions to return. Each diff takes milliseconds, so a workload's page asks for the brief list. */
export const versionCounts = { brief: 3, full: 20 };

/** Returns the versions, newest first. */
export async function recentVersions(
  client: Client,
  located: Located,
  count: number,
): Promise<ObjectVersion[]> {
  const versions: Version[] = [];
  for await (const version of versionsOf(client, located)) if (versions.push(version) > count) break;
  return versions.slice(0, count).flatMap(({ object, edit, revision }, at) => {
    const previous = versions[at + 1];
    if (!object && !previous?.object) return [];
    return {
      revision: object && String(edit?.revision ?? revision),
      generation: object?.metadata.generation,
      ...(edit && authorOf(edit)),
      summary: previous ? summaryOf(previous.object, object) : 'oldest retained version',
      images: object ? imagesOf(object) : [],
      diff: object ? objectDiff(previous?.object, object) : [],
    };
  });
}

function summaryOf(before: Version['object'], after: Version['object']): string {
  if (!before || !after || !isSecret(after)) return changeText(before, after);
  // `changeText` hides the data of a Secret itself, but not copies of it in annotations.
  return changeText(
    { ...before, metadata: shownObject(before).metadata },
    { ...after, metadata: shownObject(after).metadata },
  );
}
