/** The page of a node: its requested resources, history, conditions and tasks. */
import type { Node, Task } from '../../../api/kinds/resources.ts';
import { resourceAmounts } from '../../../api/meta/quantity.ts';
import { Actions } from '../actions.tsx';
import { UtilizationBar } from '../bars.tsx';
import { Loaded, Table, TaskName } from '../components.tsx';
import { type NodeMetrics, nodeUtilization, requestsText } from '../figures.ts';
import { HistoryView } from '../history/history.tsx';
import { usePolled, usePolledList } from '../polled.ts';

export function NodePage({ name }: { name: string }) {
  const node = usePolled<Node>(`/api/v1/nodes/${name}`);
  const fieldSelector = `spec.nodeName=${name},status.phase!=Succeeded,status.phase!=Failed`;
  const tasks = usePolledList<Task>('/apis/gantry.dev/v1/tasks', { fieldSelector, limit: '0' });
  const metrics = usePolledList<NodeMetrics>('/apis/metrics.k8s.io/v1beta1/nodes', {
    fieldSelector: `metadata.name=${name}`,
  });
  const used = resourceAmounts(metrics.data?.items[0]?.usage);
  return (
    <>
      <h1>{name}</h1>
      <Loaded of={node}>
        {({ spec, status }) => (
          <>
            <Actions target={`node/${name}`} without={[spec.unschedulable ? 'cordon' : 'uncordon']} />
            <Loaded of={tasks}>
              {({ items }) => (
                <Table
                  head={['Resource', 'Requested', '']}
                  rows={nodeUtilization(status, items, used).map((fullness) => (
                    <tr key={fullness.resource}>
                      <td>{fullness.resource}</td>
                      <td>
                        <UtilizationBar of={fullness} />
                      </td>
                      <td>{fullness.text}</td>
                    </tr>
                  ))}
                />
              )}
            </Loaded>
            <HistoryView of="node" name={name} target={`node/${name}`} />
            <h2>Conditions</h2>
            <Table
              head={['Type', 'Status', '']}
              rows={(status.conditions ?? []).map(({ type, status: value, message }) => (
                <tr key={type}>
                  <td>{type}</td>
                  <td>{value}</td>
                  <td>{message}</td>
                </tr>
              ))}
            />
          </>
        )}
      </Loaded>
      <h2>Tasks</h2>
      <Loaded of={tasks}>
        {({ items }) => (
          <Table
            head={['Task', 'Phase', 'Requests']}
            rows={items.map((task) => (
              <tr key={task.metadata.uid}>
                <td>
                  <TaskName of={task} />
                </td>
                <td>{task.status.phase}</td>
                <td>{requestsText(task.spec)}</td>
              </tr>
            ))}
          />
        )}
      </Loaded>
    </>
  );
}
