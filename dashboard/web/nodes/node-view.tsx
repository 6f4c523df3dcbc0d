/** The page of a node: its resources, its tasks and the machine. */
import { poolLabel } from '../../../api/kinds/nodes/node-labels.ts';
import type { Node, Task } from '../../../api/kinds/resources.ts';
import { type ResourceList, resourceAmounts } from '../../../api/meta/quantity.ts';
import { nameSelector } from '../../protocol/live.ts';
import { ActionButton } from '../actions/actions.tsx';
import { useFetched } from '../data/fetched.ts';
import { useLive } from '../data/live.ts';
import { withQuery } from '../data/request.ts';
import type { KindView, ViewProps } from '../objects/kind-view.ts';
import { Meter } from '../ui/meter.tsx';
import { nameLink } from '../ui/object-link.tsx';
import { Card, Facts, Loaded, tags } from '../ui/panels.tsx';
import { nodeUtilization } from '../ui/utilization.ts';
import { TasksCard } from '../workloads/task-list.tsx';

export const nodeView: KindView<Node> = {
  Overview,
  Actions: ({ object, on }) => (
    <>
      <ActionButton on={on} action={object.spec.unschedulable ? 'uncordon' : 'cordon'} />
      <ActionButton on={on} action="drain" />
    </>
  ),
};

function Overview({ object: { metadata, spec, status } }: ViewProps<Node>) {
  const fieldSelector = `spec.nodeName=${metadata.name},status.phase!=Succeeded,status.phase!=Failed`;
  const tasks = useLive('objects', { type: 'tasks', fieldSelector });
  const metricsPath = withQuery('/apis/metrics.k8s.io/v1beta1/nodes', {
    fieldSelector: nameSelector(metadata.name),
  });
  const metrics = useFetched<{ items: { usage: ResourceList }[] }>(metricsPath, { everyMs: 10_000 });
  const used = resourceAmounts(metrics.data?.items[0]?.usage);
  const { nodeInfo } = status;
  return (
    <>
      <Card title="Resources">
        <Loaded of={tasks}>
          {({ items, total }) => (
            <div class="meters">
              {nodeUtilization(status, items as Task[], used).map((meter) => (
                <Meter key={meter.label} {...meter} />
              ))}
              {total > items.length && (
                <p class="quiet">{`Requests include only ${items.length} of ${total} tasks.`}</p>
              )}
            </div>
          )}
        </Loaded>
      </Card>
      <TasksCard fieldSelector={fieldSelector} />
      <Card title="Machine">
        <Facts
          of={{
            Addresses: tags(status.addresses?.map(({ address }) => address)),
            Pool: nameLink('NodePool', metadata.labels?.[poolLabel]),
            Version: nodeInfo?.kubeletVersion,
            System: [nodeInfo?.osImage, nodeInfo?.architecture].filter(Boolean).join(', '),
            Kernel: nodeInfo?.kernelVersion,
            Runtime: nodeInfo?.containerRuntimeVersion,
            Taints: tags(
              spec.taints?.map(({ key, value, effect }) => `${key}${value ? `=${value}` : ''}:${effect}`),
            ),
          }}
        />
      </Card>
    </>
  );
}
