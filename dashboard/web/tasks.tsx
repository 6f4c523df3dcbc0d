/** A table of the tasks of a job or framework, with the log of the selected task. */
import { useState } from 'preact/hooks';
import type { Task } from '../../api/kinds/resources.ts';
import { whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { Listed, Table, taskProperties } from './components.tsx';
import { Log } from './log.tsx';
import { usePolledList } from './polled.ts';
import { addressOf } from './routing.ts';

const properties = [...taskProperties, 'deletionTimestamp', 'containers', 'initContainers', 'restartCount'];

export function Tasks({ path, labelSelector }: { path: string; labelSelector: string }) {
  const tasks = usePolledList<Task>(path, { labelSelector }, { properties });
  const [chosen, choose] = useState<Task>();
  return (
    <>
      <h2>Tasks</h2>
      <Listed of={tasks}>
        {(items) => (
          <div class="long">
            <Table
              head={['Name', 'Phase', 'Node', 'Restarts', '']}
              rows={items.map((task) => (
                <TaskRow
                  key={task.metadata.uid}
                  task={task}
                  isChosen={task.metadata.uid === chosen?.metadata.uid}
                  choose={() => choose(task)}
                />
              ))}
            />
          </div>
        )}
      </Listed>
      {chosen && (
        <p>
          <a href={addressOf('tasks', chosen.metadata.namespace ?? '', chosen.metadata.name)}>
            Details of {chosen.metadata.name}
          </a>
        </p>
      )}
      {chosen && (
        <Log
          key={chosen.metadata.uid}
          path={`${path}/${chosen.metadata.name}/log`}
          containers={containersOf(chosen)}
        />
      )}
    </>
  );
}

function TaskRow({ task, isChosen, choose }: { task: Task; isChosen: boolean; choose: () => void }) {
  const { metadata, spec, status } = task;
  const restarts = (status.containerStatuses ?? []).reduce((sum, one) => sum + one.restartCount, 0);
  return (
    <tr>
      <td>
        <button type="button" aria-pressed={isChosen} onClick={choose}>
          {metadata.name}
        </button>
      </td>
      <td>{metadata.deletionTimestamp ? 'Terminating' : status.phase}</td>
      <td>{spec.nodeName && <a href={addressOf('nodes', spec.nodeName)}>{spec.nodeName}</a>}</td>
      <td class="number">{restarts}</td>
      <td>{status.phase === 'Running' ? '' : whyNotRunning(status)}</td>
    </tr>
  );
}

export function containersOf({ spec }: Task): string[] {
  return [...spec.containers, ...(spec.initContainers ?? [])].map(({ name }) => name);
}
