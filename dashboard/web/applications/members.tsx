/** The objects of an application with their health: its workloads, the others, and those that pruning has kept. */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Member } from '../../../api/kinds/applications/application-shapes.ts';
import { memberKey } from '../../../api/kinds/applications/application-state.ts';
import { traitsOf } from '../../../api/kinds/names.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { type Health, isProblem, worstFirst } from '../../../api/meta/health.ts';
import { useLive } from '../data/live.ts';
import type { ViewProps } from '../objects/kind-view.ts';
import { ObjectLink } from '../ui/object-link.tsx';
import { Card, Loaded } from '../ui/panels.tsx';
import { Status } from '../ui/status.tsx';
import { Table } from '../ui/table.tsx';
import { countText } from '../ui/units.ts';
import { isQuotedIn, originsOf } from './error-places.ts';

type MemberRow = Member & { health: Health | undefined; details?: ComponentChildren };

const titles = { workloads: 'Services and jobs', others: 'Other objects', kept: 'Kept objects' };
const firstRows = 15;

export function Members({ object: { metadata, status }, health }: ViewProps<Application>) {
  const { namespace = '', name } = metadata;
  const healths = useLive('members', { namespace, name });
  const rows = (status.objects ?? [])
    .map((member): MemberRow => ({ ...member, health: healths.data?.[memberKey(member)] }))
    .sort((left, right) => worstFirst(left.health ?? withoutHealth, right.health ?? withoutHealth));
  const origins = originsOf(rows);
  for (const row of rows) row.details = detailsOf(row, origins.get(row), health);
  const groups = Map.groupBy(rows, titleOf);
  return (
    <>
      {Object.values(titles).map(
        (title) =>
          groups.has(title) && (
            <MemberCard key={title} title={title} rows={groups.get(title)!} namespace={namespace} />
          ),
      )}
      <Loaded of={healths}>{() => null}</Loaded>
    </>
  );
}

function detailsOf({ health }: MemberRow, origin: MemberRow | undefined, ofApplication: Health | undefined) {
  if (origin)
    return (
      <>
        Caused by <ObjectLink to={origin} />
      </>
    );
  return isProblem(health) && isQuotedIn(ofApplication, health?.message)
    ? 'See the error above'
    : health?.message;
}

/** Sorts the objects that have no health last. */
const withoutHealth = { state: 'Complete' } as const;

function titleOf(member: Member): string {
  if (member.kept !== undefined) return titles.kept;
  return traitsOf(member).template ? titles.workloads : titles.others;
}

function MemberCard({ title, rows, namespace }: { title: string; rows: MemberRow[]; namespace: string }) {
  const [showsAll, setShowsAll] = useState(false);
  const showAll = !showsAll && rows.length > firstRows && (
    <button type="button" class="small" onClick={() => setShowsAll(true)}>
      Show all {countText(rows.length)}
    </button>
  );
  return (
    <Card title={title} tools={showAll}>
      <Table
        rows={showsAll ? rows : rows.slice(0, firstRows)}
        columns={[
          { name: 'Name', role: 'title', cell: (row) => <ObjectLink to={row} /> },
          { name: 'Health', role: 'badge', cell: ({ health }) => health && <Status state={health.state} /> },
          { name: 'Namespace', cell: (row) => row.namespace !== namespace && row.namespace },
          { name: 'Details', role: 'text', cell: ({ details }) => details },
          { name: 'Why it was kept', role: 'text', cell: ({ kept }) => kept },
        ]}
      />
    </Card>
  );
}
