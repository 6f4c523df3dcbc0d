/** The graph of a workflow's steps, laid out by dagre: from left to right, or downwards on a phone. */
import { Graph, layout } from '@dagrejs/dagre';
import { useMemo } from 'preact/hooks';
import { fromEvent } from 'rxjs';
import type { StepSummary } from '../../../api/kinds/workflows/step-summaries.ts';
import { useObserved } from '../data/observed.ts';
import { toneOf } from '../ui/status.tsx';
import { Duration } from '../ui/time.tsx';
import { StepStatus, stepLooks } from './step-status.tsx';

interface Point {
  x: number;
  y: number;
}

const isNarrow = matchMedia('(max-width: 760px)');
const box = { width: 156, height: 62 };

export function StepGraph({
  steps,
  linkOf,
}: {
  steps: readonly StepSummary[];
  linkOf: (step: StepSummary) => string | undefined;
}) {
  useObserved(() => fromEvent(isNarrow, 'change'));
  const graph = useMemo(
    () => layOut(steps),
    [isNarrow.matches, JSON.stringify(steps.map(({ name, after }) => [name, after]))],
  );
  const { width, height } = graph.graph();
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls by keys
    <figure class="graph" tabIndex={0} aria-label="Steps and dependencies">
      <div style={{ width: `${width}px`, height: `${height}px` }}>
        <svg width={width} height={height} aria-hidden="true">
          <marker
            id="arrow"
            viewBox="0 0 8 8"
            refX="8"
            refY="4"
            markerWidth="6"
            markerHeight="6"
            orient="auto"
          >
            <path d="M0 0L8 4L0 8z" />
          </marker>
          {graph.edges().map((edge: Record<'v' | 'w', string>) => (
            <path
              key={`${edge.v} ${edge.w}`}
              class="edge"
              d={curve(graph.edge(edge).points)}
              marker-end="url(#arrow)"
            />
          ))}
        </svg>
        {steps.map((step) => {
          const { x, y } = graph.node(idOf(step.name));
          const place = {
            left: `${x - box.width / 2}px`,
            top: `${y - box.height / 2}px`,
            width: `${box.width}px`,
            height: `${box.height}px`,
          };
          return (
            <a
              key={step.name}
              class={`step ${toneOf(stepLooks[step.phase])}`}
              style={place}
              href={linkOf(step)}
              title={step.name}
            >
              <strong>{step.name}</strong>
              <span>
                <StepStatus of={step} />
                <Duration from={step.startTime} to={step.completionTime} />
              </span>
            </a>
          );
        })}
      </div>
    </figure>
  );
}

/** Adds a prefix, because dagre uses IDs as object keys and a step may be called `constructor`. */
const idOf = (name: string): string => `step/${name}`;

function layOut(steps: readonly StepSummary[]): Graph {
  const graph = new Graph().setGraph({
    rankdir: isNarrow.matches ? 'TB' : 'LR',
    nodesep: 12,
    ranksep: 48,
    marginx: 2,
    marginy: 2,
  });
  const main = steps.filter(({ isExitHandler }) => !isExitHandler);
  const followed = new Set(main.flatMap(({ after }) => after));
  const last = main.map(({ name }) => name).filter((name) => !followed.has(name));
  for (const { name, after, isExitHandler } of steps) {
    graph.setNode(idOf(name), { ...box });
    for (const other of isExitHandler && after.length === 0 ? last : after)
      graph.setEdge(idOf(other), idOf(name), {});
  }
  layout(graph);
  return graph;
}

/** Returns an SVG path that rounds the corners of a polyline. */
function curve([start, ...rest]: readonly Point[]): string {
  const parts = rest.map(({ x, y }, at) => {
    const next = rest[at + 1];
    return next ? `Q${x} ${y} ${(x + next.x) / 2} ${(y + next.y) / 2}` : `L${x} ${y}`;
  });
  return `M${start?.x} ${start?.y}${parts.join('')}`;
}
