/** The CPU, memory and disk that the nodes use. A user who may not read nodes or their metrics sees no card. */
import type { UsedPart } from '../../protocol/live.ts';
import { useLive } from '../data/live.ts';
import { addressOf } from '../state/routing.ts';
import { Meter } from '../ui/meter.tsx';
import { Card, Loaded } from '../ui/panels.tsx';
import { amountText, counted, countText, percent } from '../ui/units.ts';

const nearlyFull = 0.9;

export function UsageCard() {
  const usage = useLive('usage', {});
  if (usage.error?.reason === 'Forbidden') return null;
  return (
    <Card title="Node usage" tools={<a href={addressOf('nodes')}>All nodes</a>}>
      <Loaded of={usage}>
        {({ nodes, reporting, cpu, memory, disk }) => (
          <>
            {reporting > 0 && (
              <div class="meters">
                <Used label="CPU" resource="cpu" of={cpu} />
                <Used label="Memory" resource="memory" of={memory} />
                <Used label={reporting > 1 ? 'Fullest disk' : 'Disk'} resource="storage" of={disk} />
              </div>
            )}
            {(reporting < nodes || nodes === 0) && (
              <p class="quiet">
                Usage is known for {countText(reporting)} of {counted(nodes, 'node')}.
              </p>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Used({ label, resource, of }: { label: string; resource: string; of: UsedPart | undefined }) {
  if (!of) return null;
  const { used, capacity, node } = of;
  const part = used / capacity;
  const amounts = `${amountText(resource, used)} of ${amountText(resource, capacity)}`;
  return (
    <Meter
      label={label}
      part={part}
      tone={part >= nearlyFull ? 'warning' : undefined}
      text={`${amounts} (${percent(part)})${node ? ` on ${node}` : ''}`}
    />
  );
}
