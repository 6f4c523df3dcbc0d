/** A bar that shows a fraction. Its text says the same, so screen readers skip the bar. */
import { percent } from './units.ts';

interface MeterProps {
  label?: string;
  text: string;
  /** The filled fraction of the bar. This value and the `marks` range from 0 to 1. */
  part: number;
  marks?: readonly number[];
  tone?: string;
}

export function Meter({ label, text, part, marks = [], tone = 'busy' }: MeterProps) {
  return (
    <div class="meter">
      <div>
        {label && <strong>{label}</strong>} <span>{text}</span>
      </div>
      <div class={`bar ${tone}`} aria-hidden="true">
        <i style={{ width: percent(Math.min(1, part)) }} />
        {marks.map((mark) => (
          <b key={mark} style={{ left: percent(Math.min(1, mark)) }} />
        ))}
      </div>
    </div>
  );
}
