/** Lists the events of an object, newest first. */
import type { Event } from '../../api/kinds/resources.ts';
import { Listed, Table } from './components.tsx';
import { usePolledList } from './polled.ts';
import { timeText } from './time-text.ts';

export function Events({ path, uid }: { path: string; uid: string | undefined }) {
  const events = usePolledList<Event>(
    path,
    { fieldSelector: `involvedObject.uid=${uid}` },
    {
      everyMs: 10_000,
      properties: ['type', 'reason', 'message', 'lastTimestamp', 'eventTime', 'creationTimestamp'],
    },
  );
  return (
    <>
      <h2>Events</h2>
      <Listed of={events}>
        {(items) => (
          <Table
            head={['When', 'What', '']}
            rows={[...items]
              .sort((left, right) => timeOf(right) - timeOf(left))
              .map((event) => (
                <tr key={event.metadata.uid} class={event.type}>
                  <td class="time">{timeText(timeOf(event))}</td>
                  <td>{event.reason}</td>
                  <td>{event.message}</td>
                </tr>
              ))}
          />
        )}
      </Listed>
    </>
  );
}

function timeOf({ lastTimestamp, eventTime, metadata }: Event): number {
  return Date.parse(lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? '') || 0;
}
