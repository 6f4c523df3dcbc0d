/** Lists pending tasks, grouped by the reason they are not running. */
import type { Task } from '../../api/kinds/resources.ts';
import { Listed, Table, TaskName, taskProperties } from './components.tsx';
import { byReason } from './figures.ts';
import { usePolledList } from './polled.ts';

/**
 * Shows the pending tasks, grouped by reason. `api` is an API path prefix, and the tasks are listed from
 * `<api>/tasks`.
 */
export function Waiting({ api, everyMs }: { api: string; everyMs: number }) {
  const waiting = usePolledList<Task>(
    `${api}/tasks`,
    { fieldSelector: 'status.phase=Pending' },
    { properties: taskProperties, everyMs },
  );
  if (waiting.data?.items.length === 0) return null;
  return (
    <>
      <h2>Pending tasks</h2>
      <Listed of={waiting}>
        {(items) => (
          <Table
            head={['Tasks', 'Why', 'Example']}
            rows={byReason(items).map(({ reason, tasks }) => (
              <tr key={reason}>
                <td class="number">{tasks.length}</td>
                <td>{reason}</td>
                <td>
                  <TaskName of={tasks[0]!} />
                </td>
              </tr>
            ))}
          />
        )}
      </Listed>
    </>
  );
}
