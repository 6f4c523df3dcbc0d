/**
 * Shows the result of `gantry why`, which explains why a task is pending. It shows how many nodes each
 * scheduler filter rejected, and what is missing on the node that came closest to fitting. It also lists
 * changes that would let the task run.
 */
import { percent, UtilizationBar } from './bars.tsx';
import { Loaded } from './components.tsx';
import { shownAmount } from './figures.ts';
import { usePolled } from './polled.ts';

interface WhyResponse {
  /** Reasons why the explanation in this response may be incomplete. */
  warnings?: string[];
  message?: string;
  /**
   * The scheduler's analysis of why no node fits the task. The page shows it only if the `message` field
   * above is unset, because `message` already states why the task is waiting.
   */
  explanation?: Explanation;
  gpus?: { notes: string[] };
  /** A queued job's position and estimated start, and other facts that affect its turn. */
  position?: string;
  notes?: string[];
  /** Changes that would let the queue admit the job. */
  ideas?: { text: string; tasks: number }[];
  /** Suggested changes that would make the task schedulable, according to a simulation of the scheduler. */
  counterfactuals?: { text: string; node: string }[];
}

interface Explanation {
  message: string;
  total?: number;
  rejected?: { filter: string; reason: string; count: number }[];
  closest?: {
    node: string;
    shortages?: { resource: string; missing: number; requested: number; allocatable: number }[];
  };
}

/** Poll rarely, because each request simulates changes on a copy of the whole cluster. */
const everyMs = 30_000;

export function Why({ path }: { path: string }) {
  return (
    <section class="why">
      <h2>Why is it pending?</h2>
      <Loaded of={usePolled<WhyResponse>(path, { everyMs })}>
        {({
          message,
          explanation,
          gpus,
          position,
          notes = [],
          ideas = [],
          counterfactuals = [],
          warnings = [],
        }) => (
          <>
            <p>{message ?? explanation?.message}</p>
            {explanation && !message && <Rejections of={explanation} />}
            {position && <p>{position}</p>}
            {[...notes, ...(gpus?.notes ?? [])].map((note) => (
              <p key={note}>{note}</p>
            ))}
            {ideas.length + counterfactuals.length > 0 && <h3>It would run</h3>}
            <ul>
              {ideas.map(({ text, tasks }) => (
                <li key={text}>{`${text}: ${tasks} tasks`}</li>
              ))}
              {counterfactuals.map(({ text, node }) => (
                <li key={text}>{`${text}: on ${node}`}</li>
              ))}
            </ul>
            {warnings.map((warning) => (
              <p key={warning} class="Warning">{`Warning: ${warning}`}</p>
            ))}
          </>
        )}
      </Loaded>
    </section>
  );
}

function Rejections({ of: { total = 0, rejected = [], closest } }: { of: Explanation }) {
  return (
    <dl class="bars">
      {rejected.map(({ filter, reason, count }) => (
        <div key={`${filter} ${reason}`}>
          <dt>{reason}</dt>
          <dd>
            <div class="bar">
              <i class="unknown" style={{ width: percent(count / Math.max(1, total)) }} />
            </div>
          </dd>
          <dd>{`${count} of ${total} nodes`}</dd>
        </div>
      ))}
      {(closest?.shortages ?? []).map(({ resource, missing, requested }) => {
        const free = Math.max(0, requested - missing);
        const text = `${shownAmount(resource, free)} free, ${shownAmount(resource, requested)} requested`;
        return (
          <div key={resource}>
            <dt>
              {resource} on {closest?.node}, the closest node
            </dt>
            <dd>
              <UtilizationBar of={{ resource, part: free / Math.max(1, requested), text }} />
            </dd>
            <dd>{text}</dd>
          </div>
        );
      })}
    </dl>
  );
}
