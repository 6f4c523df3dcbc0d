/** The result of each type of query (protocol/live.ts), as a stream that follows the cluster. */

import { combineLatest, map, type Observable } from 'rxjs';
import { controllersDown } from '../../../api/kinds/health/evidence.ts';
import { healthOf } from '../../../api/kinds/health/health.ts';
import { rackLabel, zoneLabel } from '../../../api/kinds/nodes/node-labels.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { findProblems, problemKinds } from '../../../operations/why/problems.ts';
import { typeOf } from '../../protocol/kinds.ts';
import { type LiveQuery, nameSelector, type Views } from '../../protocol/live.ts';
import { maxTextLength, withShortTexts } from '../../protocol/short-texts.ts';
import { hasOwnColumns } from './columns.ts';
import { watchCustomResources } from './custom-resources.ts';
import { mebibyte } from './limits.ts';
import { listPage } from './list-page.ts';
import { watchMemberHealth } from './member-health.ts';
import { watchNodeUsage } from './node-usage.ts';
import { withOrigins } from './problem-origins.ts';
import {
  computed,
  objectsOf,
  omittedNamespaces,
  surroundingsOf,
  watchControllers,
  watchRelated,
  watchType,
  watchTypes,
} from './sources.ts';
import type { ViewContext } from './view-context.ts';

type View<Name extends keyof Views> = (
  query: Views[Name]['query'],
  context: ViewContext,
) => Observable<Views[Name]['result']>;

const maxObjects = 500;
const maxObjectsBytes = 4 * mebibyte;
const maxProblems = 50;
const maxAffected = 6;

const list: View<'list'> = (query, context) => {
  const { types, namespace, labelSelector, fieldSelector } = query;
  const scope = { namespace, labelSelector, fieldSelector, asTable: !types.every(hasOwnColumns) };
  return combineLatest([watchTypes(context, types, scope), watchRelated(context, types, namespace)]).pipe(
    computed(context.clock, ([{ readable, refused }, related]) => {
      if (readable.length === 0) throw refused.get(types[0]!);
      const omitted = omittedNamespaces([...readable, ...related.readable]);
      return {
        ...listPage(readable, { ...query, omitted }, surroundingsOf(related, context.clock.now())),
        unreadable: [...refused.keys()],
      };
    }),
  );
};

const object: View<'object'> = ({ type, namespace, name }, context) =>
  combineLatest([
    watchType(context, type, { namespace, fieldSelector: nameSelector(name) }),
    watchRelated(context, [type], namespace),
  ]).pipe(
    computed(context.clock, ([collection, related]) => {
      const found = objectsOf([collection]).find(({ metadata }) => metadata.name === name);
      return found
        ? { object: found, health: surroundingsOf(related, context.clock.now()).healthOf(found) }
        : {};
    }),
  );

const objects: View<'objects'> = ({ type, ...selection }, context) =>
  watchType(context, type, selection).pipe(
    computed(context.clock, (collection) => ({
      items: firstThatFit(objectsOf([collection])),
      total: collection.items.size,
    })),
  );

function firstThatFit(all: readonly AnyObject[]): AnyObject[] {
  const first: AnyObject[] = [];
  let bytes = 0;
  for (const item of all.slice(0, maxObjects)) {
    bytes += JSON.stringify(item).length;
    if (bytes > maxObjectsBytes) break;
    first.push(item);
  }
  return first;
}

const nodes: View<'nodes'> = (selection, context) =>
  combineLatest([watchType(context, 'nodes', selection), watchControllers(context)]).pipe(
    computed(context.clock, ([collection, controllers]) =>
      objectsOf([collection]).map((node) => {
        const { name, labels = {} } = node.metadata;
        return {
          name,
          zone: labels[zoneLabel],
          rack: labels[rackLabel],
          state: healthOf(node, { nowMs: context.clock.now(), ...controllers })?.state,
        };
      }),
    ),
  );

const problems: View<'problems'> = ({ namespace }, context) =>
  combineLatest([
    watchTypes(context, problemKinds.map(typeOf), { namespace }),
    watchCustomResources(context, namespace),
    watchControllers(context),
  ]).pipe(
    computed(context.clock, ([{ readable, refused }, custom, { controllersDownSince }]) => {
      if (refused.has('jobs') && refused.has('tasks')) throw refused.get('jobs');
      const unreadable = problemKinds.filter((kind) => refused.has(typeOf(kind)));
      const collections = [...readable, ...custom.flatMap(({ collection }) => collection ?? [])];
      const omitted = omittedNamespaces(collections);
      const checked = objectsOf(collections).filter(
        ({ metadata }) => !omitted.includes(metadata.namespace ?? ''),
      );
      const found = findProblems(checked, context.clock.now(), unreadable).filter(
        (problem) =>
          namespace === undefined ||
          [problem, ...problem.affected].some((link) => link.object.namespace === namespace),
      );
      return {
        found,
        unreadable: unreadable
          .filter(({ namespaced }) => namespaced || namespace === undefined)
          .map(typeOf)
          .concat(custom.flatMap(({ forbidden }) => forbidden ?? [])),
        omitted,
        warnings: custom
          .flatMap(({ warning }) => warning ?? [])
          .concat(controllersDownSince ? controllersDown(controllersDownSince).message : []),
      };
    }),
    withOrigins(context),
    map(({ found, ...rest }) => ({
      problems: found.slice(0, maxProblems).map(({ affected, remedies, ...problem }) =>
        withShortTexts({
          ...problem,
          affected: affected.slice(0, maxAffected),
          affectedCount: affected.length,
          // Omit long commands, which would not work if truncated. The object's page shows them in full.
          remedies: remedies.filter(({ command }) => command.length <= maxTextLength),
        }),
      ),
      total: found.length,
      ...rest,
    })),
  );

const views = { list, object, objects, members: watchMemberHealth, nodes, usage: watchNodeUsage, problems };

export function viewOf({ view, ...query }: LiveQuery, context: ViewContext): Observable<unknown> {
  return views[view](query as never, context);
}
