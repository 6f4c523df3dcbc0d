/** The tree of queues, and the page of one: usage next to guarantee and limit, and the queue's jobs. */
import type { Queue } from '../../../api/kinds/resources.ts';
import { QueueTree } from '../../../api/kinds/scheduling/queue-tree.ts';
import { totalUsage } from '../../../api/kinds/scheduling/queue-usage.ts';
import { useLive } from '../data/live.ts';
import { ObjectList, PageList } from '../lists/object-list.tsx';
import type { KindView, ViewProps } from '../objects/kind-view.ts';
import { useNamespace } from '../state/preferences.ts';
import { Meter } from '../ui/meter.tsx';
import { nameLink } from '../ui/object-link.tsx';
import { Card, Facts } from '../ui/panels.tsx';
import { counted } from '../ui/units.ts';
import { queueUtilization } from '../ui/utilization.ts';

export function QueuesPage() {
  const { items = [], total = 0 } = useLive('objects', { type: 'queues' }).data ?? {};
  return (
    <>
      <PageList
        noun="queues"
        query={{ types: ['queues'], limit: 15 }}
        hint="Queues divide the cluster's capacity between teams."
      />
      {total > 0 && (
        <Card title="Usage by hierarchy">
          <ul class="items">
            {new QueueTree(items as Queue[]).outline().map(({ queue, depth }) => (
              <li key={queue.metadata.name} style={{ marginLeft: `${depth * 1.5}rem` }}>
                <h3>{nameLink('Queue', queue.metadata.name)}</h3>
                <Usage of={queue} />
              </li>
            ))}
          </ul>
          {total > items.length && <p class="quiet">And {counted(total - items.length, 'more queue')}.</p>}
        </Card>
      )}
    </>
  );
}

export const queueView: KindView<Queue> = { Overview };

function Overview({ object }: ViewProps<Queue>) {
  const { metadata, spec, status } = object;
  const { admitted, waiting } = totalUsage(status);
  return (
    <>
      <Card title="Usage">
        <Usage of={object} />
        <Facts
          of={{
            Admitted: counted(admitted, 'task'),
            Waiting: counted(waiting, 'task'),
            Weight: spec.weight,
            Parent: nameLink('Queue', spec.parent),
          }}
        />
      </Card>
      <Card title="Jobs">
        <ObjectList
          noun="jobs"
          query={{ types: ['jobs'], namespace: useNamespace(), fieldSelector: `spec.queue=${metadata.name}` }}
        />
      </Card>
    </>
  );
}

function Usage({ of }: { of: Queue }) {
  const meters = queueUtilization(of);
  if (meters.length === 0) return <p class="quiet">No guarantee and no limit.</p>;
  return (
    <div class="meters">
      {meters.map((meter) => (
        <Meter key={meter.label} {...meter} />
      ))}
    </div>
  );
}
