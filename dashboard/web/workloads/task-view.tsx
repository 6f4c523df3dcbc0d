/** The page of a task or Pod. */
import type { Task } from '../../../api/kinds/resources.ts';
import { runningContainers } from '../../protocol/workloads.ts';
import { RetainedLog, TaskLog } from '../logs/task-logs.tsx';
import type { KindView, ViewProps } from '../objects/kind-view.ts';
import { nameLink } from '../ui/object-link.tsx';
import { Card, Facts, tags } from '../ui/panels.tsx';
import { Containers } from './containers.tsx';
import { shellAddress, useMayOpenShell } from './task-list.tsx';

export const taskView: KindView<Task> = {
  Overview: ({ object: { spec, status }, address: { namespace } }) => (
    <>
      <Card title="Summary">
        <Facts
          of={{
            Job: nameLink('Job', spec.job, namespace),
            Node: nameLink('Node', spec.nodeName) ?? 'Not scheduled',
            Address: tags(status.addresses ?? (status.hostIP ? [status.hostIP] : [])),
            'Priority class': spec.priorityClassName,
          }}
        />
      </Card>
      <Containers of={spec} status={status} namespace={namespace} />
    </>
  ),
  Actions: Shells,
  Logs: ({ object }) => (
    <Card title="Log">
      <TaskLog task={object} />
    </Card>
  ),
  Remains: RetainedLog,
};

function Shells({ object, address, on }: ViewProps<Task>) {
  const containers =
    useMayOpenShell(address.namespace) || on.allowed.includes('shell') ? runningContainers(object) : [];
  return containers.map((container) => (
    <a
      key={container}
      class="button"
      href={shellAddress(address, container)}
      target="_blank"
      rel="noreferrer"
    >
      {containers.length === 1 ? 'Shell' : `Shell in ${container}`}
    </a>
  ));
}
