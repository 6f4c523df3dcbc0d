/** The queues page: the tree of queues, and the usage of each compared with its guarantee and limit. */
import type { Queue } from '../../api/kinds/resources.ts';
import { QueueTree } from '../../api/kinds/scheduling/queue-tree.ts';
import { totalUsage } from '../../api/kinds/scheduling/queue-usage.ts';
import { UtilizationBar } from './bars.tsx';
import { Listed, Table } from './components.tsx';
import { queueUtilization } from './figures.ts';
import { usePolledList } from './polled.ts';
import { addressOf } from './routing.ts';

export function Queues() {
  return (
    <>
      <h2>Queues</h2>
      <Listed of={usePolledList<Queue>('/apis/gantry.dev/v1/queues')}>
        {(items) => (
          <Table
            head={['Queue', 'Usage, guarantee and limit', 'Tasks', 'Waiting']}
            rows={new QueueTree(items)
              .outline()
              .map((row) => <QueueRow key={row.queue.metadata.name} {...row} />)}
          />
        )}
      </Listed>
    </>
  );
}

function QueueRow({ queue: { metadata, spec, status }, depth }: { queue: Queue; depth: number }) {
  const { name } = metadata;
  const { admitted, waiting } = totalUsage(status);
  return (
    <tr>
      <td style={{ paddingLeft: depth > 0 ? `${depth * 1.5}rem` : undefined }}>
        <a href={addressOf('queues', name)}>{name}</a>
      </td>
      <td>
        {queueUtilization({ spec, status }).map((fullness) => (
          <div key={fullness.resource}>
            {fullness.text}
            <UtilizationBar of={fullness} />
          </div>
        ))}
      </td>
      <td class="number">{admitted}</td>
      <td class="number">{waiting}</td>
    </tr>
  );
}
