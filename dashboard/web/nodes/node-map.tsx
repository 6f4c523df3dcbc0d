/**
 * A map for large clusters: one square per node, grouped by zone and rack, and darker at higher utilization.
 * Arrow keys move between nodes.
 */
import { useRef, useState } from 'preact/hooks';
import type { MeasuredSeries, Measurements } from '../../../api/kinds/history/measurements.ts';
import type { Node } from '../../../api/kinds/resources.ts';
import { percent } from '../bars.tsx';
import { nodeState } from '../figures.ts';
import { usePolled } from '../polled.ts';
import { addressOf } from '../routing.ts';
import { type Fill, fills, partOf, racksOf } from './node-places.ts';

/** The metrics history URL that returns only the latest sample of each node. */
const latestPath = '/measurements?of=node&last=3m&step=24h';

export function NodeMap({ nodes }: { nodes: readonly Node[] }) {
  const [fill, choose] = useState<Fill>('cpuRequests');
  const measured = usePolled<Measurements>(latestPath, { everyMs: 60_000 });
  const series = new Map(measured.data?.series.map((one) => [one.name, one]));
  const map = useRef<HTMLDivElement>(null);
  const [current, setCurrent] = useState(nodes[0]?.metadata.name);
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 }[event.key];
    if (step === undefined) return;
    const squares = [...(map.current?.querySelectorAll<HTMLAnchorElement>('a.square') ?? [])];
    const next = squares[squares.indexOf(document.activeElement as HTMLAnchorElement) + step];
    if (!next) return;
    event.preventDefault();
    next.focus();
  };
  return (
    <>
      <p class="choices">
        {Object.entries(fills).map(([name, words]) => (
          <button key={name} type="button" aria-pressed={fill === name} onClick={() => choose(name as Fill)}>
            {words}
          </button>
        ))}
        <span class="scale">
          0 %{' '}
          {[0, 0.25, 0.5, 0.75, 1].map((part) => (
            <i key={part} class="square" style={shadeOf(part)} />
          ))}{' '}
          100 %
        </span>
        <span>
          <i class="square cordoned" /> cordoned <i class="square lost" /> lost
        </span>
      </p>
      {/* biome-ignore lint/a11y/noStaticElementInteractions: keys move between the links in it */}
      <div class="map" ref={map} onKeyDown={onKeyDown}>
        {racksOf(nodes).map(({ zone, racks }) => (
          <section key={zone} aria-label={`zone ${zone}`}>
            <h3>{zone}</h3>
            <div class="racks">
              {racks.map(({ rack, nodes: within }) => (
                <div key={rack} class="rack">
                  <small>{rack}</small>
                  <div
                    style={{ gridTemplateColumns: `repeat(${Math.ceil(Math.sqrt(within.length))}, 14px)` }}
                  >
                    {within.map((node) => (
                      <Square
                        key={node.metadata.name}
                        {...{ node, fill, series: series.get(node.metadata.name) }}
                        isCurrent={node.metadata.name === current}
                        onFocus={() => setCurrent(node.metadata.name)}
                      />
                    ))}
                  </div>
                </div>
              ))}
            </div>
          </section>
        ))}
      </div>
    </>
  );
}

interface SquareProps {
  node: Node;
  fill: Fill;
  series: MeasuredSeries | undefined;
  isCurrent: boolean;
  onFocus: () => void;
}

function Square({ node, fill, series, isCurrent, onFocus }: SquareProps) {
  const { name } = node.metadata;
  const state = nodeState(node);
  const part = partOf(series, fill);
  const text = `${name}: ${state}, ${fills[fill]} ${part === undefined ? 'unknown' : percent(part)}`;
  return (
    <a
      class={`square ${state}`}
      href={addressOf('nodes', name)}
      title={text}
      tabIndex={isCurrent ? 0 : -1}
      onFocus={onFocus}
      style={part === undefined || state === 'lost' ? {} : shadeOf(part)}
    >
      {text}
    </a>
  );
}

function shadeOf(part: number): { background: string } {
  return {
    background: `color-mix(in oklab, var(--full) ${Math.round(8 + 92 * Math.min(1, part))}%, var(--empty))`,
  };
}
