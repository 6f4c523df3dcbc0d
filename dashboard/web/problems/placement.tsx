/** For work that waits for a node or a queue: what rejects it, and which changes would let it run. */
import { Meter } from '../ui/meter.tsx';
import { amountText, counted, resourceTitle } from '../ui/units.ts';

interface Explanation {
  total?: number;
  rejected?: { filter: string; reason: string; count: number }[];
  closest?: { node: string; shortages?: { resource: string; missing: number; requested: number }[] };
}

/** The fields of `gantry why -o json` that concern scheduling. */
interface Details {
  explanation?: Explanation;
  gpus?: { notes: string[] };
  /** A queued job's position and estimated start. */
  position?: string;
  notes?: string[];
  /** Changes that would let the queue admit the job. */
  ideas?: { text: string; tasks: number }[];
  /** Changes that would make the task schedulable. */
  counterfactuals?: { text: string; node: string }[];
}

export function Placement({
  of: { explanation, gpus, position, notes = [], ideas = [], counterfactuals = [] },
}: {
  of: Details;
}) {
  const changes = [
    ...ideas.map(({ text, tasks }) => `${text}: ${counted(tasks, 'task')}`),
    ...counterfactuals.map(({ text, node }) => `${text}: on ${node}`),
  ];
  return (
    <>
      {explanation && <Rejections of={explanation} />}
      {[position, ...notes, ...(gpus?.notes ?? [])].map((note) => note && <p key={note}>{note}</p>)}
      {changes.length > 0 && (
        <div>
          <h3>It would run</h3>
          <pre>{changes.join('\n')}</pre>
        </div>
      )}
    </>
  );
}

function Rejections({ of: { total = 0, rejected = [], closest } }: { of: Explanation }) {
  if (rejected.length === 0) return null;
  return (
    <div class="meters">
      {rejected.map(({ filter, reason, count }) => (
        <Meter
          key={`${filter} ${reason}`}
          label={reason}
          text={`${count} of ${counted(total, 'node')}`}
          part={count / total}
          tone="bad"
        />
      ))}
      {closest?.shortages?.map(({ resource, missing, requested }) => {
        const free = Math.max(0, requested - missing);
        const text = `${amountText(resource, free)} free, ${amountText(resource, requested)} requested`;
        return (
          <Meter
            key={resource}
            label={`${resourceTitle(resource)} on ${closest.node}, the closest node`}
            text={text}
            part={free / requested}
          />
        );
      })}
    </div>
  );
}
