/**
 * A time series chart with event markers. Users select a time range by dragging, pinching or with the
 * keyboard. A table shows the same values for screen readers.
 */
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { useSubject } from '../data/observed.ts';
import { shownTheme } from '../state/preferences.ts';
import { timeText } from '../ui/time-text.ts';
import type { ChartData, Mark } from './measured-lines.ts';
import { markerWidth, plotOptions } from './plot-options.ts';
import { afterKey } from './range.ts';
import { addTouchGestures, type Shown } from './touch.ts';

export interface ChartProps extends ChartData, Shown {
  times: readonly number[];
  marks: readonly Mark[];
}

const height = 170;

export function Chart(props: ChartProps) {
  const { title, times, lines, band, marks, format, range, whole, choose } = props;
  const place = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const latest = useRef(props);
  latest.current = props;
  const [at, pointAt] = useState<number | null>(null);
  const [markText, setMarkText] = useState('');
  const theme = useSubject(shownTheme);
  useEffect(() => {
    const element = place.current!;
    const options = plotOptions({ lines, marks, hasBand: band !== undefined, element });
    const columns = [times, ...lines.map(({ values }) => values), ...(band ? [band.least, band.most] : [])];
    const made = new uPlot(
      {
        ...options,
        width: element.clientWidth,
        height,
        hooks: {
          ...options.hooks,
          setCursor: [
            (self) => pointAt(self.cursor.idx ?? null),
            (self) => setMarkText(textAtCursor(self, marks)),
          ],
          setSelect: [
            (self) => {
              const { left, width } = self.select;
              if (width < 5) return;
              const [fromMs, toMs] = [self.posToVal(left, 'x'), self.posToVal(left + width, 'x')];
              latest.current.choose({ fromMs, toMs });
              self.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
            },
          ],
        },
      },
      columns as uPlot.AlignedData,
      element,
    );
    plot.current = made;
    const { fromMs, toMs } = latest.current.range;
    made.setScale('x', { min: fromMs, max: toMs });
    const sizes = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    sizes.observe(element);
    const removeGestures = addTouchGestures(element, () => latest.current);
    return () => {
      sizes.disconnect();
      removeGestures();
      made.destroy();
    };
  }, [times, lines, band, marks, theme]);
  useEffect(() => plot.current?.setScale('x', { min: range.fromMs, max: range.toMs }), [range]);
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const next = afterKey(event.key, range, whole);
    if (!next) return;
    event.preventDefault();
    choose(next);
  };
  return (
    <figure>
      <figcaption>
        <strong>{title}</strong>
        <div>
          {lines.map(({ label, color, values, isDashed }) => {
            const value = values[at ?? values.length - 1];
            return (
              <span key={label}>
                <i class={isDashed ? 'dashed' : ''} style={{ borderColor: `var(${color})` }} />
                {label} {typeof value === 'number' ? format(value) : '–'}
              </span>
            );
          })}
        </div>
        <small>{markText}</small>
      </figcaption>
      <div
        class="plot"
        ref={place}
        role="application"
        // biome-ignore lint/a11y/noNoninteractiveTabindex: its keys move and zoom it
        tabIndex={0}
        onKeyDown={onKeyDown}
        aria-label={`${title} (chart): press the arrow keys to pan, + or - to zoom, and 0 to reset the time range`}
      />
      <Numbers {...props} />
    </figure>
  );
}

const rowsShown = 24;

/** Shows the chart's values as a table of at most `rowsShown` rows. */
function Numbers({ times, lines, format, range }: ChartProps) {
  const [isOpen, setOpen] = useState(false);
  const rows = useMemo(() => {
    const within = [...times.keys()].filter((at) => times[at]! >= range.fromMs && times[at]! <= range.toMs);
    const step = Math.max(1, Math.ceil(within.length / rowsShown));
    return within.filter((_, place) => place % step === 0);
  }, [times, range]);
  return (
    <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>Show as a table</summary>
      {isOpen && (
        <table>
          <thead>
            <tr>
              <th>Time</th>
              {lines.map(({ label }) => (
                <th key={label}>{label}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map((at) => (
              <tr key={times[at]}>
                <td>{timeText(times[at]!, 'both')}</td>
                {lines.map(({ label, values }) => (
                  <td key={label} class="number">
                    {typeof values[at] === 'number' ? format(values[at]) : '–'}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </details>
  );
}

function textAtCursor(plot: uPlot, marks: readonly Mark[]): string {
  const { left = -1 } = plot.cursor;
  const near = marks.filter(
    ({ timeMs }) => left >= 0 && Math.abs(plot.valToPos(timeMs, 'x') - left) < markerWidth,
  );
  return [...new Set(near.map(({ text }) => text))].join('; ');
}
