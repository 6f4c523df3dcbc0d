/** Shows a health state as an icon and a word. Each state has its own shape, so color is never the only sign. */

import type { Health, HealthState } from '../../../api/meta/health.ts';
import { isWorking } from '../../../api/meta/health.ts';

const circle = 'M8 1.5a6.5 6.5 0 1 0 0 13a6.5 6.5 0 0 0 0-13';
const looks: Record<HealthState, { tone: string; icon: string }> = {
  Healthy: { tone: 'good', icon: `${circle}M5.2 8.2l2 2l3.6-4.2` },
  Progressing: { tone: 'busy', icon: 'M14 8a6 6 0 1 1-2-4.5M12.5 1v3h-3' },
  Degraded: { tone: 'warning', icon: 'M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.1' },
  Unavailable: { tone: 'bad', icon: 'M5.3 1.5h5.4l3.8 3.8v5.4l-3.8 3.8H5.3l-3.8-3.8V5.3zM8 4.8v3.8M8 11v.1' },
  Failed: { tone: 'bad', icon: `${circle}M5.7 5.7l4.6 4.6M10.3 5.7l-4.6 4.6` },
  Suspended: { tone: 'neutral', icon: 'M5.5 3.5v9M10.5 3.5v9' },
  Complete: { tone: 'good', icon: 'M2.5 8.5l3.5 3.5l7.5-8' },
  Unknown: { tone: 'warning', icon: `${circle}M6.2 6.4a1.8 1.8 0 1 1 1.8 1.8v.8M8 11.3v.1` },
};

/** Returns the CSS class that sets the colors of a state. */
export function toneOf(state: HealthState | undefined): string {
  return state ? looks[state].tone : 'neutral';
}

export function StatusIcon({ state }: { state: HealthState }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={looks[state].icon} />
    </svg>
  );
}

/** `text` replaces the name of the state. */
export function Status({ state, text }: { state: HealthState | undefined; text?: string }) {
  return state ? (
    <span class={`status ${toneOf(state)}`}>
      <StatusIcon state={state} />
      {text ?? state}
    </span>
  ) : null;
}

/** Returns whether the object is not working normally, so that the page should show the reason. */
export function needsExplanation(health: Health | undefined): health is Health {
  return health !== undefined && !isWorking(health);
}
