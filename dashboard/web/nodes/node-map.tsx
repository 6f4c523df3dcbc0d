/**
 * A map for large clusters: one square per node, grouped by zone and rack, and shaded by utilization. A node
 * that is not healthy shows the icon of its state instead. Arrow keys move between nodes.
 */
import { useMemo, useState } from 'preact/hooks';
import type { MeasuredSeries } from '../../../api/kinds/history/measurements.ts';
import type { NodeSummary } from '../../protocol/live.ts';
import { addressOf } from '../state/routing.ts';
import { Card } from '../ui/panels.tsx';
import { StatusIcon, toneOf } from '../ui/status.tsx';
import { percent } from '../ui/units.ts';
import { type Fill, fills, partOf, racksOf } from './node-places.ts';

const shades = [0, 1, 2, 3, 4, 5];

export function NodeMap({
  nodes,
  series,
}: {
  nodes: readonly NodeSummary[];
  series: ReadonlyMap<string, MeasuredSeries>;
}) {
  const [fill, choose] = useState<Fill>('cpuRequests');
  const zones = useMemo(() => racksOf(nodes), [nodes]);
  const first = zones[0]?.racks[0]?.nodes[0]?.name;
  const square = ({ name, state = 'Unknown' }: NodeSummary) => {
    const part = partOf(series.get(name), fill);
    const look =
      state === 'Healthy' ? `shade-${Math.ceil(5 * Math.min(1, part ?? 0))}` : `marked ${toneOf(state)}`;
    const title = `${name}: ${state}, ${fills[fill]} ${part === undefined ? 'unknown' : percent(part)}`;
    return (
      <a
        key={name}
        class={`square ${look}`}
        href={addressOf('nodes', name)}
        title={title}
        tabIndex={name === first ? 0 : -1}
      >
        {state !== 'Healthy' && <StatusIcon state={state} />}
      </a>
    );
  };
  const tools = (
    <div class="row">
      <span class="scale">
        0%{' '}
        {shades.map((shade) => (
          <i key={shade} class={`square shade-${shade}`} />
        ))}{' '}
        100%
      </span>
      <select aria-label="Shade by" onChange={({ currentTarget }) => choose(currentTarget.value as Fill)}>
        {Object.entries(fills).map(([name, words]) => (
          <option key={name} value={name}>
            {words}
          </option>
        ))}
      </select>
    </div>
  );
  return (
    <Card title="Map" tools={tools}>
      {/* biome-ignore lint/a11y/noStaticElementInteractions: keys move between the links in it */}
      <div class="map" onKeyDown={moveFocus}>
        {zones.map(({ zone, racks }) => (
          <section key={zone} aria-label={`zone ${zone}`}>
            <h3>{zone}</h3>
            <div class="racks">
              {racks.map(({ rack, nodes: within }) => (
                <div key={rack}>
                  <small>{rack}</small>
                  <div style={{ maxWidth: `${16 * Math.ceil(Math.sqrt(within.length))}px` }}>
                    {within.map(square)}
                  </div>
                </div>
              ))}
            </div>
          </section>
        ))}
      </div>
    </Card>
  );
}

function moveFocus(event: KeyboardEvent): void {
  const step = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 }[event.key];
  if (step === undefined) return;
  event.preventDefault();
  const squares = [...(event.currentTarget as HTMLElement).querySelectorAll('a')];
  squares[squares.indexOf(event.target as HTMLAnchorElement) + step]?.focus();
}
