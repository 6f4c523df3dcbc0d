/** The cards that work for every kind. They assume nothing about the fields of a custom object. */
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import { nameSelector } from '../../protocol/live.ts';
import { useLive } from '../data/live.ts';
import { cellContent } from '../lists/row-columns.tsx';
import { ObjectLink } from '../ui/object-link.tsx';
import { Card, Facts, pairTags, tags } from '../ui/panels.tsx';
import { Table } from '../ui/table.tsx';
import { RelativeTime } from '../ui/time.tsx';
import type { ViewProps } from './kind-view.ts';

/** Shows the same columns for the object as the list of its kind does. */
export function Summary({ address: { type, namespace, name } }: Pick<ViewProps, 'address'>) {
  const { data } = useLive('list', { types: [type], namespace, fieldSelector: nameSelector(name) });
  const cells = data?.rows[0]?.cells ?? [];
  if (!data || cells.every((cell) => cell === '')) return null;
  return (
    <Card title="Summary">
      <Facts of={Object.fromEntries(data.columns.map((column, at) => [column, cellContent(cells[at])]))} />
    </Card>
  );
}

export function Conditions({ of }: { of: unknown }) {
  const conditions = [of].flat().filter(isJsonObject);
  if (conditions.length === 0) return null;
  const text =
    (field: string) =>
    ({ [field]: value = '' }: JsonObject): string =>
      typeof value === 'string' ? value : JSON.stringify(value);
  return (
    <Card title="Conditions">
      <Table
        rows={conditions}
        columns={[
          { name: 'Type', role: 'title', cell: text('type') },
          { name: 'Status', role: 'badge', cell: text('status') },
          { name: 'Reason', cell: text('reason') },
          { name: 'Message', role: 'text', cell: text('message') },
          {
            name: 'Changed',
            cell: (condition) => <RelativeTime time={text('lastTransitionTime')(condition)} />,
          },
        ]}
      />
    </Card>
  );
}

export function Metadata({ object: { apiVersion, metadata } }: { object: AnyObject }) {
  const { namespace, creationTimestamp, deletionTimestamp, ownerReferences } = metadata;
  return (
    <Card title="Metadata">
      <Facts
        of={{
          Created: creationTimestamp && <RelativeTime time={creationTimestamp} />,
          Deleted: deletionTimestamp && <RelativeTime time={deletionTimestamp} />,
          'API version': apiVersion,
          Owner: ownerReferences?.map((owner) => <ObjectLink key={owner.uid} to={{ ...owner, namespace }} />),
          Labels: pairTags(metadata.labels),
          Annotations: pairTags(metadata.annotations),
          Finalizers: tags(metadata.finalizers),
        }}
      />
    </Card>
  );
}
