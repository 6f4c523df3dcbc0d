/** The page of a Mesos framework: its connection state, tasks, logs and events. */
import { frameworkLabel } from '../../api/kinds/jobs/job-labels.ts';
import type { Framework } from '../../api/kinds/resources.ts';
import { Loaded } from './components.tsx';
import { Events } from './events.tsx';
import { usePolled } from './polled.ts';
import { Tasks } from './tasks.tsx';

export function FrameworkPage({ namespace, name }: { namespace: string; name: string }) {
  const path = `/apis/gantry.dev/v1/namespaces/${namespace}`;
  const framework = usePolled<Framework>(`${path}/frameworks/${name}`);
  return (
    <>
      <h1>
        {namespace}/{name}
      </h1>
      <Loaded of={framework}>{(found) => <p>{factsOf(found).join(' · ')}</p>}</Loaded>
      <Tasks path={`${path}/tasks`} labelSelector={`${frameworkLabel}=${name}`} />
      {framework.data && (
        <Events path={`/api/v1/namespaces/${namespace}/events`} uid={framework.data.metadata.uid} />
      )}
    </>
  );
}

function factsOf({ spec, status }: Framework): string[] {
  return [
    connection(status),
    `${status.tasks} tasks`,
    `roles: ${spec.roles.join(', ')}`,
    ...(spec.hostname ? [`scheduler on ${spec.hostname}`] : []),
  ];
}

export function connection({ connected }: Framework['status']): string {
  return connected ? 'Connected' : 'Disconnected';
}
