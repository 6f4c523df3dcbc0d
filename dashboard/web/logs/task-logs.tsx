/** Finds the log to show for a workload, a task or a deleted task. */
import { useLayoutEffect, useState } from 'preact/hooks';
import type { TimelineEntry } from '../../../api/kinds/history/journal-entry.ts';
import type { Task } from '../../../api/kinds/resources.ts';
import type { ObjectAddress } from '../../protocol/kinds.ts';
import { maxPageSize, type Selection } from '../../protocol/live.ts';
import { useFetched } from '../data/fetched.ts';
import { useLive } from '../data/live.ts';
import { withQuery } from '../data/request.ts';
import { Card, Empty, Loaded } from '../ui/panels.tsx';
import { Log } from './log.tsx';

function logPath({ namespace = '', name }: Omit<ObjectAddress, 'type'>): string {
  return `/apis/gantry.dev/v1/namespaces/${encodeURIComponent(namespace)}/tasks/${encodeURIComponent(name)}/log`;
}

/**
 * Shows the log of one of a workload's tasks. Starts with the least healthy task, and keeps it while it exists.
 * `target` names the workload, as in `job/web`, so that one without tasks can show the log of its last.
 */
export function WorkloadLogs({ target, ...selection }: Selection & { target: string }) {
  const tasks = useLive('list', { ...selection, types: ['tasks'], sort: 'Health', limit: maxPageSize });
  const [chosen, choose] = useState<string>();
  const rows = tasks.data?.rows ?? [];
  const name = (rows.find((row) => row.name === chosen) ?? rows[0])?.name;
  useLayoutEffect(() => choose(name), [name]);
  const picker = name && (
    <select aria-label="Task" value={name} onChange={({ currentTarget }) => choose(currentTarget.value)}>
      {rows.map((row) => (
        <option key={row.name} value={row.name}>{`${row.name} (${row.health?.state})`}</option>
      ))}
    </select>
  );
  return (
    <Card title="Log" tools={picker}>
      <Loaded of={tasks}>
        {() =>
          name ? (
            <NamedTaskLog type="tasks" namespace={selection.namespace} name={name} />
          ) : (
            <LastTaskLog namespace={selection.namespace} target={target} />
          )
        }
      </Loaded>
    </Card>
  );
}

/** Finds the last task that has ended in the timeline of `target`, and the log that its node retains. */
function useRetainedLog(namespace: string | undefined, target: string, options?: { everyMs: number }) {
  const timeline = useFetched<TimelineEntry[]>(withQuery('/timeline', { namespace, target }), options);
  const { name, ended } = timeline.data?.findLast((entry) => entry.ended) ?? {};
  if (!name || !ended) return undefined;
  const { uid, node, containers } = ended;
  const log = (
    <Log key={uid} path={logPath({ namespace, name })} containers={containers} query={{ uid, node }} />
  );
  return { name, node, log };
}

/** The timeline records the end of a task shortly after its deletion, so this view asks again. */
function LastTaskLog({ namespace, target }: { namespace: string | undefined; target: string }) {
  const last = useRetainedLog(namespace, target, { everyMs: 5000 });
  if (!last) return <Empty title="No tasks" />;
  return (
    <>
      <p>
        No task runs. This is the log of the last one, {last.name}. The timeline under Activity links to
        earlier ones.
      </p>
      {last.log}
    </>
  );
}

function NamedTaskLog(address: ObjectAddress) {
  return (
    <Loaded of={useLive('object', address)}>
      {({ object }) => object && <TaskLog task={object as Task} />}
    </Loaded>
  );
}

export function TaskLog({ task: { metadata, spec, status } }: { task: Task }) {
  const started = [...(status.containerStatuses ?? []), ...(status.initContainerStatuses ?? [])]
    .filter(({ state, lastState }) => !state.waiting || lastState?.terminated)
    .map(({ name }) => name);
  if (!spec.nodeName || started.length === 0) return <Empty title="No container has started yet" />;
  return <Log key={metadata.uid} path={logPath(metadata)} containers={started} />;
}

/** Shows the log of a deleted task, which its node retains. */
export function RetainedLog({ address }: { address: ObjectAddress }) {
  const retained = useRetainedLog(address.namespace, `task/${address.name}`);
  return retained ? <Card title={`Log retained on ${retained.node}`}>{retained.log}</Card> : null;
}
