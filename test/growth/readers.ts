/** Computes what `why` and the dashboard's pages show of an object, with its author's permissions. */
import { firstValueFrom } from 'rxjs';
import type { AnyKind } from '../../api/kinds/define-kind.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import { typeOf } from '../../dashboard/protocol/kinds.ts';
import { Collections } from '../../dashboard/server/live/collections.ts';
import { defaultLimits } from '../../dashboard/server/live/limits.ts';
import { readQuery } from '../../dashboard/server/live/read-query.ts';
import { viewOf } from '../../dashboard/server/live/views.ts';
import { recentVersions, versionCounts } from '../../dashboard/server/objects/versions.ts';
import { createViewer } from '../../dashboard/server/viewer.ts';
import { systemClock as clock } from '../../lib/clock.ts';
import { diagnose } from '../../operations/why/diagnose.ts';
import type { Editor } from './editor.ts';

export async function readEverywhere(
  { client, namespace }: Editor,
  kind: AnyKind,
  name: string,
): Promise<void> {
  const openStream = () => Promise.reject(new Error('this cluster has no nodes'));
  const viewer = createViewer(
    { client, namespace, openStream, withWarningHandler: () => client },
    { clock, signal: new AbortController().signal },
  );
  const type = typeOf(kind);
  const collections = new Collections(clock, defaultLimits);
  const context = { clock, collections, viewer: { ...viewer, id: namespace } };
  const reads: Promise<unknown>[] = [
    recentVersions(client, await viewer.kinds.locate({ type, namespace, name }), versionCounts.brief),
    diagnose(
      { group: kind.group, kind: kind.kind, name, text: `${type}/${name}` },
      { client, clock, namespace, discovery: viewer.kinds.discovery },
    ),
    ...['list', 'object', 'members', 'problems'].map((view) =>
      firstValueFrom(viewOf(readQuery({ view, namespace, name, type, types: [type] }), context)),
    ),
  ];
  // A controller may have deleted the object.
  await Promise.all(reads.map((read) => read.catch(undefinedIf('NotFound'))));
  collections.close();
}
