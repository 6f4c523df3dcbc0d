/** A live list of objects of any kind. The server searches, sorts and pages it. */
import type { ComponentChildren } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { HealthState } from '../../../api/meta/health.ts';
import type { ListPage, ListQuery, Row } from '../../protocol/live.ts';
import { useLive } from '../data/live.ts';
import { useNamespace } from '../state/preferences.ts';
import { replaceParameters, useRoute } from '../state/routing.ts';
import { Empty, Loaded } from '../ui/panels.tsx';
import { Status } from '../ui/status.tsx';
import { Table, type TableColumn } from '../ui/table.tsx';
import { countText } from '../ui/units.ts';
import { OmittedNamespaces } from './omitted-namespaces.tsx';
import { rowColumns } from './row-columns.tsx';

export interface ListProps {
  query: ListQuery;
  /** What the list contains, in the plural. */
  noun: string;
  /** Advice to show if the list is empty. */
  hint?: ComponentChildren;
  /** Changes the default columns. */
  columns?: (columns: TableColumn<Row>[]) => TableColumn<Row>[];
}

type Choices = Partial<Record<'search' | 'state' | 'sort' | 'order' | 'offset', string>>;

/** A short list inside another page. */
export function ObjectList({ query, ...props }: ListProps) {
  const [choices, choose] = useState<Choices>({});
  return <List {...props} query={{ limit: 15, ...query }} choices={choices} choose={choose} />;
}

/** A full-page list. It follows the chosen namespace, and keeps its search, filter, order and offset in the URL. */
export function PageList({ query, ...props }: ListProps) {
  const namespace = useNamespace();
  const { parameters } = useRoute();
  return (
    <div class="card">
      <List
        key={namespace}
        {...props}
        query={{ namespace, ...query }}
        choices={parameters}
        choose={replaceParameters}
        isPage
      />
    </div>
  );
}

interface ChoiceProps {
  choices: Choices;
  choose: (choices: Choices) => void;
}

function List({
  query,
  noun,
  hint,
  columns = (all) => all,
  choices,
  choose,
  isPage,
}: ListProps & ChoiceProps & { isPage?: boolean }) {
  const { search, state, sort = query.sort ?? 'Health' } = choices;
  const { limit = 50, namespace } = query;
  const order = {
    sort,
    descending: choices.sort ? choices.order === 'descending' : query.descending === true,
  };
  const fresh = useLive('list', {
    ...query,
    ...order,
    search,
    state,
    limit,
    offset: Number(choices.offset) || 0,
  });
  // The previous rows stay until the new ones arrive, so that the page does not jump at each key press.
  const shown = useRef(fresh);
  if (fresh.data || fresh.error) shown.current = fresh;
  const page = shown.current.data;
  const change = (changed: Choices): void => choose({ ...choices, offset: undefined, ...changed });
  const hasFilters = isPage || search !== undefined || state !== undefined || (page?.total ?? 0) > limit;
  return (
    <>
      {hasFilters && <Filters noun={noun} states={page?.states ?? {}} choices={choices} choose={change} />}
      <Loaded of={shown.current}>
        {(found) =>
          found.total > 0 ? (
            <Table
              columns={columns(rowColumns(found, namespace === undefined))}
              rows={found.rows}
              keyOf={(row) => `${row.type} ${row.namespace} ${row.name}`}
              order={order}
              onOrder={(next) =>
                change({ sort: next.sort, order: next.descending ? 'descending' : undefined })
              }
            />
          ) : search || state ? (
            <Empty title={`No matching ${noun}`}>
              Search for a part of a name or value, or for a label such as app=web.
            </Empty>
          ) : (
            <Empty title={`No ${noun}`}>{hint}</Empty>
          )
        }
      </Loaded>
      {page && page.total > limit && (
        <Pager page={page} limit={limit} onOffset={(offset) => change({ offset: String(offset) })} />
      )}
      {page && <OmittedNamespaces names={page.omitted} />}
      {page && page.unreadable.length > 0 && (
        <p class="quiet">You do not have permission to list {page.unreadable.join(', ')}.</p>
      )}
    </>
  );
}

function Filters({
  noun,
  states,
  choices: { search = '', state },
  choose,
}: ChoiceProps & { noun: string; states: ListPage['states'] }) {
  const counts = Object.entries(states) as [HealthState, number][];
  return (
    <div class="row">
      <input
        type="search"
        maxLength={200}
        placeholder={`Search ${noun}`}
        aria-label={`Search ${noun}`}
        value={search}
        onInput={({ currentTarget }) => choose({ search: currentTarget.value })}
      />
      {counts.map(([one, count]) => (
        <button
          key={one}
          type="button"
          class="chip"
          aria-pressed={one === state}
          onClick={() => choose({ state: one === state ? undefined : one })}
        >
          <Status state={one} text={`${countText(count)} ${one}`} />
        </button>
      ))}
      {state && (
        <button type="button" class="small" onClick={() => choose({ state: undefined })}>
          Show all
        </button>
      )}
    </div>
  );
}

function Pager({
  page: { offset, rows, total },
  limit,
  onOffset,
}: {
  page: ListPage;
  limit: number;
  onOffset: (offset: number) => void;
}) {
  return (
    <div class="row end">
      <span class="quiet">{`${countText(offset + 1)}–${countText(offset + rows.length)} of ${countText(total)}`}</span>
      <button type="button" disabled={offset === 0} onClick={() => onOffset(Math.max(0, offset - limit))}>
        Previous
      </button>
      <button type="button" disabled={offset + limit >= total} onClick={() => onOffset(offset + limit)}>
        Next
      </button>
    </div>
  );
}
