/** The health of the objects that an application lists, as a stream that follows the cluster. */

import { combineLatest, distinctUntilChanged, map, type Observable, switchMap } from 'rxjs';
import type { Member } from '../../../api/kinds/applications/application-shapes.ts';
import { memberKey, memberOf } from '../../../api/kinds/applications/application-state.ts';
import { apiVersionOf, kindsWith } from '../../../api/kinds/names.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { type Health, health } from '../../../api/meta/health.ts';
import { sameJson } from '../../../lib/json.ts';
import { typeOf } from '../../protocol/kinds.ts';
import { nameSelector, type Views } from '../../protocol/live.ts';
import { withShortTexts } from '../../protocol/short-texts.ts';
import { computed, objectsOf, surroundingsOf, watchRelated, watchType, watchTypes } from './sources.ts';
import type { ViewContext } from './view-context.ts';

/** Users write the list of objects. Watching only these kinds, in one namespace, bounds the watches that it causes. */
const watchedTypes = new Map(
  kindsWith((traits) => traits.health !== 'conditions')
    .filter(({ namespaced }) => namespaced)
    .map((kind) => [`${apiVersionOf(kind)}/${kind.kind}`, typeOf(kind)]),
);

export function watchMemberHealth(
  { namespace, name }: Views['members']['query'],
  context: ViewContext,
): Observable<Views['members']['result']> {
  const typeOfMember = (member: Member): string | undefined =>
    member.namespace === namespace ? watchedTypes.get(`${member.apiVersion}/${member.kind}`) : undefined;
  const members = watchType(context, 'applications', { namespace, fieldSelector: nameSelector(name) }).pipe(
    map((collection) => (objectsOf([collection])[0] as Application | undefined)?.status.objects ?? []),
  );
  const sources = members.pipe(
    map((all) => [...new Set(all.flatMap((member) => typeOfMember(member) ?? []))].sort()),
    distinctUntilChanged((before, now) => sameJson(before, now)),
    switchMap((types) =>
      combineLatest([watchTypes(context, types, { namespace }), watchRelated(context, types, namespace)]),
    ),
  );
  return combineLatest([members, sources]).pipe(
    computed(context.clock, ([all, [{ readable }, related]]) => {
      const { healthOf } = surroundingsOf(related, context.clock.now());
      const readableTypes = readable.map(({ resource }) => typeOf(resource));
      const objects = new Map(objectsOf(readable).map((object) => [memberKey(memberOf(object)), object]));
      const entries = all
        .filter((member) => readableTypes.includes(typeOfMember(member) ?? ''))
        .map((member) => {
          const object = objects.get(memberKey(member));
          return [memberKey(member), object ? healthOf(object) : healthOfAbsent(member)];
        });
      return withShortTexts(Object.fromEntries(entries));
    }),
  );
}

/** A finished run may be deleted, and so may an object that the running release no longer has. */
function healthOfAbsent(member: Member): Health | undefined {
  if (member.kept !== undefined || member.run) return undefined;
  return health('Degraded', 'Missing', 'does not exist');
}
