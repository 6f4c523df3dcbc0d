/**
 * Shows a container's log as it is written. With a search term, shows the matching lines of the whole
 * retained log.
 */
import { useEffect, useRef, useState } from 'preact/hooks';
import { fromEvent, merge, scan } from 'rxjs';
import { systemClock, type Timer } from '../../../lib/clock.ts';
import { streamText } from '../data/authenticated-request.ts';
import { recoveries } from '../data/connection.ts';
import { useObserved } from '../data/observed.ts';
import { Notice } from '../ui/panels.tsx';
import { type LogEnd, maxLines, withText } from './log-lines.ts';

interface LogProps {
  /** The API path of the task's log. */
  path: string;
  containers: readonly string[];
  /** For a deleted task, the query parameters that locate its retained log. */
  query?: Record<string, string>;
}

const firstLines = '500';
/** The minimum interval between renders of the log view, no matter how fast the container writes output. */
const drawEveryMs = 200;
const typingMs = 300;

export function Log({ path, containers, query = {} }: LogProps) {
  const [container = '', choose] = useState(containers[0]);
  const [typed, type] = useState('');
  const word = useDebounced(typed, typingMs);
  const isGone = 'uid' in query;
  const parameters = new URLSearchParams({
    container,
    ...query,
    ...(isGone ? {} : { follow: 'true', followRestarts: 'true' }),
    ...(word === '' ? { tailLines: firstLines } : { grep: word, tailLines: String(maxLines) }),
  });
  const { lines, problem, isOver } = useLines(`${path}?${parameters}`);
  const end = useFollowedEnd(lines);
  return (
    <>
      <p class="row">
        <input
          type="search"
          placeholder="Search the whole log"
          aria-label="Filter log lines"
          onInput={({ currentTarget }) => type(currentTarget.value)}
        />
        {containers.length > 1 &&
          containers.map((name) => (
            <button key={name} type="button" aria-pressed={name === container} onClick={() => choose(name)}>
              {name}
            </button>
          ))}
        <span class="quiet">{isOver ? 'Ended' : 'Following'}</span>
      </p>
      {problem && <Notice type="error">{problem}</Notice>}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls by keys */}
      <pre class="log" ref={end} tabIndex={0} role="log" aria-live="off" aria-label={`Log of ${container}`}>
        {lines.map((line, at) => (
          <Line key={at} {...{ line, word }} />
        ))}
        {lines.length === 0 && (word === '' ? 'No output yet' : 'No matching lines')}
      </pre>
    </>
  );
}

function Line({ line, word }: { line: string; word: string }) {
  const parts = word === '' ? [line] : line.split(word);
  return (
    <div>
      {parts.map((part, at) => (
        <>
          {at > 0 && <mark>{word}</mark>}
          {part}
        </>
      ))}
    </div>
  );
}

interface Lines {
  lines: readonly string[];
  problem?: string;
  isOver: boolean;
}

/** Streams a log and returns its most recent lines. */
function useLines(path: string): Lines {
  const [state, setState] = useState<Lines>({ lines: [], isOver: false });
  const restarts = useObserved(() =>
    merge(recoveries, fromEvent(document, 'visibilitychange')).pipe(scan((count) => count + 1, 0)),
  );
  useEffect(() => {
    // Stop following in a hidden tab. Browsers allow six connections per host, which all tabs share.
    if (document.hidden) return;
    const leaving = new AbortController();
    let log: LogEnd = { lines: [], rest: '' };
    let drawing: Timer | undefined;
    const draw = (end: Partial<Lines> = {}): void => {
      drawing?.cancel();
      drawing = undefined;
      const { lines, rest } = log;
      if (!leaving.signal.aborted)
        setState({ lines: rest === '' ? lines : [...lines, rest], isOver: false, ...end });
    };
    draw();
    const take = (text: string): void => {
      log = withText(log, text);
      drawing ??= systemClock.after(drawEveryMs, () => draw());
    };
    streamText(path, take, { signal: leaving.signal })
      .then(() => draw({ isOver: true }))
      .catch((error: Error) => draw({ isOver: true, problem: error.message }));
    return () => {
      leaving.abort();
      drawing?.cancel();
    };
  }, [path, restarts]);
  return state;
}

/** Keeps the log scrolled to the bottom, unless the user has scrolled up. */
function useFollowedEnd(lines: readonly string[]) {
  const element = useRef<HTMLPreElement>(null);
  const isAtEnd = useRef(true);
  useEffect(() => {
    const box = element.current!;
    const note = (): void => {
      isAtEnd.current = box.scrollHeight - box.scrollTop - box.clientHeight < 30;
    };
    box.addEventListener('scroll', note, { passive: true });
    return () => box.removeEventListener('scroll', note);
  }, []);
  useEffect(() => {
    if (isAtEnd.current) element.current!.scrollTop = element.current!.scrollHeight;
  }, [lines]);
  return element;
}

/** Debounces a value: returns it once it has been unchanged for `ms` milliseconds. */
function useDebounced<T>(value: T, ms: number): T {
  const [later, setLater] = useState(value);
  useEffect(() => {
    const timer = systemClock.after(ms, () => setLater(value));
    return () => timer.cancel();
  }, [value, ms]);
  return later;
}
