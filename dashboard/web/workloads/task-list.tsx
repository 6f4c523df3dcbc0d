/** Lists of tasks, with the log and a shell of each one click away. */
import type { ListQuery, Row } from '../../protocol/live.ts';
import { useActionTarget } from '../actions/actions.tsx';
import { type ListProps, ObjectList, PageList } from '../lists/object-list.tsx';
import { useNamespace } from '../state/preferences.ts';
import { addressOf, objectAddress } from '../state/routing.ts';
import { Card } from '../ui/panels.tsx';

export function TasksPage() {
  return <PageList noun="tasks" query={{ types: ['tasks'] }} columns={useTaskColumns(useNamespace())} />;
}

export function TasksCard({ title = 'Tasks', ...query }: Omit<ListQuery, 'types'> & { title?: string }) {
  return (
    <Card title={title}>
      <ObjectList
        noun="tasks"
        query={{ ...query, types: ['tasks'] }}
        columns={useTaskColumns(query.namespace)}
      />
    </Card>
  );
}

/** Returns whether the user may open a shell in every task of the namespace. */
export function useMayOpenShell(namespace: string | undefined): boolean {
  return useActionTarget('task/', namespace).allowed.includes('shell');
}

export function shellAddress(
  { namespace = '', name }: Pick<Row, 'namespace' | 'name'>,
  container: string,
): string {
  return `shell.html${addressOf(namespace, name, container)}`;
}

export function LogsLink({ of: row }: { of: Row }) {
  return (
    <a class="button small" href={objectAddress(row, { tab: 'logs' })} aria-label={`Logs of ${row.name}`}>
      Logs
    </a>
  );
}

function useTaskColumns(namespace: string | undefined): ListProps['columns'] {
  const mayOpenShell = useMayOpenShell(namespace);
  const cell = (task: Row) => (
    <>
      {mayOpenShell && task.shell && (
        <a
          class="button small"
          href={shellAddress(task, task.shell)}
          target="_blank"
          rel="noreferrer"
          aria-label={`Shell in ${task.name}`}
        >
          Shell
        </a>
      )}
      <LogsLink of={task} />
    </>
  );
  return (columns) => [...columns, { name: 'Tools', role: 'tools', cell }];
}
