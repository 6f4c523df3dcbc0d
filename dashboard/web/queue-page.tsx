/** The page of a queue: its usage compared with its guarantee and limit, and its history. */
import type { Queue } from '../../api/kinds/resources.ts';
import { totalUsage } from '../../api/kinds/scheduling/queue-usage.ts';
import { UtilizationBar } from './bars.tsx';
import { Loaded } from './components.tsx';
import { queueUtilization } from './figures.ts';
import { HistoryView } from './history/history.tsx';
import { usePolled } from './polled.ts';
import { addressOf } from './routing.ts';

export function QueuePage({ name }: { name: string }) {
  return (
    <>
      <h1>{name}</h1>
      <Loaded of={usePolled<Queue>(`/apis/gantry.dev/v1/queues/${name}`)}>
        {({ spec, status }) => (
          <>
            {spec.parent && (
              <p>
                Parent: <a href={addressOf('queues', spec.parent)}>{spec.parent}</a>
              </p>
            )}
            <p>{`${totalUsage(status).admitted} tasks admitted, ${totalUsage(status).waiting} waiting`}</p>
            {status.conditions
              ?.filter((condition) => condition.status === 'False')
              .map(({ type, message }) => (
                <p key={type}>{message}</p>
              ))}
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
