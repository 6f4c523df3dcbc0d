/** The queues page: the usage of each queue compared with its guarantee and limit. */
import type { Queue } from '../../api/kinds/resources.ts';
import { addressOf } from './address.ts';
import { UtilizationBar } from './bars.tsx';
import { queueUtilization } from './figures.ts';
import { Listed, Table } from './parts.tsx';
import { usePolledList } from './polled.ts';

export function Queues() {
  return (
    <>
      <h2>Queues</h2>
      <Listed of={usePolledList<Queue>('/apis/gantry.dev/v1/queues')}>
        {(items) => (
          <Table
            head={['Queue', 'Usage, guarantee and limit', 'Tasks', 'Waiting']}
            rows={items.map(({ metadata: { name }, spec, status }) => (
              <tr key={name}>
                <td>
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
                <td class="number">{status.admitted}</td>
                <td class="number">{status.waiting}</td>
              </tr>
            ))}
          />
        )}
      </Listed>
    </>
  );
}
