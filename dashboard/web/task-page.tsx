/** The page of a task: its status, history, log and events. */

import type { TimelineEntry } from '../../api/kinds/history/journal-entry.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { Actions } from './actions.tsx';
import { Events } from './events.tsx';
import { requestsText } from './figures.ts';
import { HistoryView } from './history/history.tsx';
import { Log } from './log.tsx';
import { usePolled } from './polled.ts';
import { addressOf } from './routing.ts';
import { containersOf } from './tasks.tsx';

export function TaskPage({ namespace, name }: { namespace: string; name: string }) {
  const path = `/apis/gantry.dev/v1/namespaces/${namespace}/tasks/${name}`;
  const task = usePolled<Task>(path);
  const present = task.error === undefined ? task.data : undefined;
  return (
    <>
      <h1>
        {namespace}/{name}
      </h1>
      {present && <Facts of={present} />}
      {present && (
        <Actions
          target={`task/${name}`}
          namespace={namespace}
          shells={present.status.phase === 'Running' ? present.spec.containers.map((one) => one.name) : []}
        />
      )}
      {task.error && <DeletedTask namespace={namespace} name={name} problem={task.error} />}
      <HistoryView of="task" namespace={namespace} name={name} target={`task/${name}`} />
      {present && (
        <>
          <Log key={present.metadata.uid} path={`${path}/log`} containers={containersOf(present)} />
          <Events path={`/api/v1/namespaces/${namespace}/events`} uid={present.metadata.uid} />
        </>
      )}
    </>
  );
}

/** Shows the log of a deleted task, which its node retains. */
function DeletedTask({ namespace, name, problem }: { namespace: string; name: string; problem: string }) {
  const query = new URLSearchParams({ namespace, target: `task/${name}` });
  const happened = usePolled<TimelineEntry[]>(`/timeline?${query}`, { everyMs: 60_000 });
  const { ended } = happened.data?.findLast((each) => each.ended) ?? {};
  if (!ended) return <p class="error">{problem}</p>;
  const path = `/apis/gantry.dev/v1/namespaces/${namespace}/tasks/${name}/log`;
  const { uid, node, containers } = ended;
  return (
    <>
      <p>This task no longer exists. Node {node} has retained its log.</p>
      <Log key={uid} path={path} containers={containers} query={{ uid, node }} />
    </>
  );
}

function Facts({ of: { metadata, spec, status } }: { of: Task }) {
  const { namespace = '' } = metadata;
  const words = [
    metadata.deletionTimestamp ? 'Terminating' : status.phase,
    status.phase === 'Running' ? undefined : whyNotRunning(status),
    requestsText(spec) && `requests ${requestsText(spec)}`,
  ];
  return (
    <p>
      {words.filter(Boolean).join(' · ')}
      {spec.job && (
        <>
          {' · '}job <a href={addressOf('jobs', namespace, spec.job)}>{spec.job}</a>
        </>
      )}
      {spec.nodeName && (
        <>
          {' · '}on <a href={addressOf('nodes', spec.nodeName)}>{spec.nodeName}</a>
        </>
      )}
    </p>
  );
}
