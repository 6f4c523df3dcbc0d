/** The page of a queue: its usage compared with its guarantee and limit, and its history. */
import type { Queue } from '../../api/kinds/resources.ts';
import { UtilizationBar } from './bars.tsx';
import { Loaded } from './components.tsx';
import { queueUtilization } from './figures.ts';
import { HistoryView } from './history/history.tsx';
import { usePolled } from './polled.ts';

export function QueuePage({ name }: { name: string }) {
  return (
    <>
      <h1>{name}</h1>
      <Loaded of={usePolled<Queue>(`/apis/gantry.dev/v1/queues/${name}`)}>
        {({ spec, status }) => (
          <>
            <p>{`${status.admitted} tasks admitted, ${status.waiting} waiting`}</p>
            {queueUtilization({ spec, status }).map((fullness) => (
              <div key={fullness.resource}>
                {fullness.text}
                <UtilizationBar of={fullness} />
              </div>
            ))}
          </>
        )}
      </Loaded>
      <HistoryView of="queue" name={name} target={`queue/${name}`} />
    </>
  );
}
