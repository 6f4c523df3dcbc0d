/** The queues page: the usage of each queue compared with its guarantee and limit. */
import type { Queue } from '../../api/kinds/resources.ts';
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
