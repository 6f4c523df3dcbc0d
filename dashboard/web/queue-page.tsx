/** The page of a queue: its usage compared with its guarantee and limit, and its history. */
import type { Queue } from '../../api/kinds/resources.ts';
import { FullnessBar } from './bars.tsx';
import { queueFullness } from './figures.ts';
import { Past } from './history/past.tsx';
import { Answer } from './parts.tsx';
import { usePolled } from './polled.ts';

export function QueuePage({ name }: { name: string }) {
  return (
    <>
      <h1>{name}</h1>
      <Answer of={usePolled<Queue>(`/apis/gantry.dev/v1/queues/${name}`)}>
        {({ spec, status }) => (
          <>
            <p>{`${status.admitted} tasks admitted, ${status.waiting} waiting`}</p>
            {queueFullness({ spec, status }).map((fullness) => (
              <div key={fullness.resource}>
                {fullness.text}
                <FullnessBar of={fullness} />
              </div>
            ))}
          </>
        )}
      </Answer>
      <Past of="queue" name={name} target={`queue/${name}`} />
    </>
  );
}
