/** Components that several pages share. */
import type { ComponentChildren } from 'preact';
import { frameworkLabel } from '../../api/kinds/jobs/job-labels.ts';
import type { Task } from '../../api/kinds/resources.ts';
import type { ObjectList } from '../../api/meta/object-meta.ts';
import type { Polled } from './polled.ts';
import { addressOf } from './routing.ts';

/**
 * The names of the Task fields that are needed to show a task's owner, its node, and the reason why it is not
 * running.
 */
export const taskProperties = [
  'labels',
  frameworkLabel,
  'spec',
  'job',
  'nodeName',

  'status',
  'phase',
  'message',
  'pending',
  'initContainerStatuses',
  'containerStatuses',
  'state',
  'waiting',
];

/** Shows the task's namespace and name, linked to its job or framework. */
export function TaskName({ of: { metadata, spec } }: { of: Task }) {
  const { name, namespace = '', labels = {} } = metadata;
  const shown = `${namespace}/${name}`;
  const framework = labels[frameworkLabel];
  const owner = spec.job ? ['jobs', namespace, spec.job] : framework && ['frameworks', namespace, framework];
  return owner ? <a href={addressOf(...owner)}>{shown}</a> : shown;
}

/** Renders the children with the polled data, and the error message if the last request failed. */
export function Loaded<T>({
  of: { data, error },
  children,
}: {
  of: Polled<T>;
  children: (data: T) => ComponentChildren;
}) {
  return (
    <>
      {error && <p class="error">{error}</p>}
      {data ? children(data) : !error && <p class="quiet">…</p>}
    </>
  );
}

/**
 * Passes the items of a polled list to the `children` render function. If the list is truncated, also shows a
 * note that there are more items. The API server reports the number of remaining items only if the list
 * request has no selector.
 */
export function Listed<T>({
  of,
  children,
}: {
  of: Polled<ObjectList<T>>;
  children: (items: T[]) => ComponentChildren;
}) {
  return (
    <Loaded of={of}>
      {({ items, metadata: { continue: next, remainingItemCount: count } }) => (
        <>
          {children(items)}
          {next && (
            <p class="quiet">
              Showing the first {items.length}; there are {count} more.
            </p>
          )}
        </>
      )}
    </Loaded>
  );
}

export function Table({ head, rows }: { head: string[]; rows: ComponentChildren[] }) {
  if (rows.length === 0) return <p class="quiet">none</p>;
  return (
    <table>
      <thead>
        <tr>
          {head.map((name) => (
            <th key={name}>{name}</th>
          ))}
        </tr>
      </thead>
      <tbody>{rows}</tbody>
    </table>
  );
}
