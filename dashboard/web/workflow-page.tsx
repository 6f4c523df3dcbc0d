/** The page of a workflow: a graph of its steps, a table with their durations, and its events. */
import { workflowLabel } from '../../api/kinds/jobs/job-labels.ts';
import type { Job, Workflow } from '../../api/kinds/resources.ts';
import { stepMessages } from '../../api/kinds/workflows/step-messages.ts';
import {
  elapsedMs,
  notableSteps,
  phaseCounts,
  type StepSummary,
  someNames,
  stepSummaries,
} from '../../api/kinds/workflows/step-summaries.ts';
import { systemClock } from '../../lib/clock.ts';
import { humanDuration } from '../../lib/duration.ts';
import { Loaded, Table } from './components.tsx';
import { Events } from './events.tsx';
import { usePolled, usePolledList } from './polled.ts';
import { addressOf } from './routing.ts';

const maxDrawnSteps = 60;
const maxListedSteps = 200;

export function WorkflowPage({ namespace, name }: { namespace: string; name: string }) {
  const path = `/apis/gantry.dev/v1/namespaces/${namespace}`;
  const workflow = usePolled<Workflow>(`${path}/workflows/${name}`);
  const query = { labelSelector: `${workflowLabel}=${name}`, limit: '0' };
  const jobs = usePolledList<Job>(`${path}/jobs`, query, { properties: [] });
  const existing = new Set(jobs.data?.items.map(({ metadata }) => metadata.name));
  // A step can end without a job, for example if it is skipped or its result is cached.
  const linkOf = ({ type, child, phase, reason }: StepSummary): string | undefined => {
    if (child === undefined) return undefined;
    if (type !== 'Workflow') return existing.has(child) ? addressOf('jobs', namespace, child) : undefined;
    return phase !== 'Failed' || reason === 'WorkflowFailed'
      ? addressOf('workflows', namespace, child)
      : undefined;
  };
  return (
    <>
      <h1>
        {namespace}/{name}
      </h1>
      <Loaded of={workflow}>
        {(found) => {
          const steps = stepSummaries(found);
          const { template } = found.spec;
          const facts = [
            found.status.phase ?? 'Pending',
            phaseCounts(steps),
            template && `template ${template}`,
          ];
          return (
            <>
              <p>{facts.filter(Boolean).join(' · ')}</p>
              {steps.length <= maxDrawnSteps && <Graph steps={steps} linkOf={linkOf} />}
              <Steps steps={steps} linkOf={linkOf} messageOf={stepMessages(found, steps)} />
              <Events path={`/api/v1/namespaces/${namespace}/events`} uid={found.metadata.uid} />
            </>
          );
        }}
      </Loaded>
    </>
  );
}

interface StepsProps {
  steps: readonly StepSummary[];
  linkOf: (step: StepSummary) => string | undefined;
}

function Steps({ steps, linkOf, messageOf }: StepsProps & { messageOf: (step: StepSummary) => string }) {
  const shown = notableSteps(steps, maxListedSteps);
  return (
    <>
      <h2>Steps</h2>
      <Table
        head={['Name', 'Status', 'Duration', 'After', 'Message']}
        rows={shown.map((step) => (
          <tr key={step.name}>
            <td>{linkOf(step) ? <a href={linkOf(step)}>{step.name}</a> : step.name}</td>
            <td>{step.phase}</td>
            <td class="number">{durationOf(step)}</td>
            <td>{someNames(step.after) || (step.isExitHandler ? 'all other steps' : '')}</td>
            <td>{messageOf(step)}</td>
          </tr>
        ))}
      />
      {shown.length < steps.length && (
        <p class="quiet">{`Showing ${shown.length} of ${steps.length} steps.`}</p>
      )}
    </>
  );
}

const box = { width: 150, height: 44, gapX: 44, gapY: 14 };
const maxLabelLength = 18;

function Graph({ steps, linkOf }: StepsProps) {
  const places = layOut(steps);
  const placeOf = (name: string): Place => places.get(name) ?? { x: 0, y: 0 };
  const all = [...places.values()];
  const width = Math.max(0, ...all.map(({ x }) => x)) + box.width + 2;
  const height = Math.max(0, ...all.map(({ y }) => y)) + box.height + box.gapY;
  return (
    <div class="workflow-graph">
      <svg
        width={width}
        height={height}
        viewBox={`-1 -1 ${width} ${height}`}
        aria-label="Steps and dependencies"
      >
        {steps.flatMap(({ name, after }) =>
          after.map((other) => <path key={`${other} ${name}`} d={edge(placeOf(other), placeOf(name))} />),
        )}
        {steps.map((step) => {
          const { name, phase } = step;
          const { x, y } = placeOf(name);
          return (
            <a key={name} href={linkOf(step)} class={phase}>
              <title>{name}</title>
              <rect x={x} y={y} width={box.width} height={box.height} rx="4" />
              <text x={x + 8} y={y + 18}>
                {name.length > maxLabelLength ? `${name.slice(0, maxLabelLength - 1)}…` : name}
              </text>
              <text x={x + 8} y={y + 36} class="state">{`${phase} ${durationOf(step)}`}</text>
            </a>
          );
        })}
      </svg>
    </div>
  );
}

interface Place {
  x: number;
  y: number;
}

/** Puts each step in the column after its last dependency, and the exit handlers after all other steps. */
function layOut(steps: readonly StepSummary[]): Map<string, Place> {
  const columnOf = new Map<string, number>();
  const heights: number[] = [];
  const places = new Map<string, Place>();
  let mainColumns = 0;
  for (const { name, after, isExitHandler } of steps) {
    const column = Math.max(
      isExitHandler ? mainColumns : 0,
      ...after.map((other) => (columnOf.get(other) ?? 0) + 1),
    );
    const row = heights[column] ?? 0;
    heights[column] = row + 1;
    if (!isExitHandler) mainColumns = heights.length;
    columnOf.set(name, column);
    places.set(name, { x: column * (box.width + box.gapX), y: row * (box.height + box.gapY) });
  }
  return places;
}

/** An edge that passes other columns runs in the gap between two rows, so that no step hides it. */
function edge(from: Place, to: Place): string {
  const curve = (x: number, y: number, endY: number): string =>
    `C${x + box.gapX / 2},${y} ${x + box.gapX / 2},${endY} ${x + box.gapX},${endY}`;
  const [x, y, endY] = [from.x + box.width, from.y + box.height / 2, to.y + box.height / 2];
  if (to.x - x === box.gapX) return `M${x},${y} ${curve(x, y, endY)}`;
  const gapY = from.y + box.height + box.gapY / 2;
  return `M${x},${y} ${curve(x, y, gapY)} H${to.x - box.gapX} ${curve(to.x - box.gapX, gapY, endY)}`;
}

function durationOf(step: StepSummary): string {
  const ms = elapsedMs(step, systemClock.now());
  return ms === undefined ? '' : humanDuration(ms);
}
