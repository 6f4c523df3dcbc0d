/** Buttons for what the user may do to an object. Each first says what it will do, as the command line would. */
import { useEffect, useRef, useState } from 'preact/hooks';
import { askForText } from './ask.ts';
import { usePolled } from './polled.ts';

interface ActionsProps {
  /** `job/web`. */
  target: string;
  namespace?: string;
  /** Of a job. */
  replicas?: number | undefined;
  /** Those that make no sense now. */
  without?: readonly string[];
  /** Containers of a running task: each may have a shell. */
  shells?: readonly string[];
}

/** By type and action: the button, what happens, and the command that does the same. */
const words: Readonly<
  Record<string, Readonly<Record<string, { button: string; text: string; command: string }>>>
> = {
  job: {
    restart: {
      button: 'Restart',
      text: 'Replaces its tasks by new ones, as an update does.',
      command: 'rollout restart',
    },
    scale: { button: 'Scale', text: 'Changes how many tasks it keeps running.', command: 'scale' },
    promote: {
      button: 'Promote',
      text: 'Lets the update go on that its first tasks have tried out.',
      command: 'rollout promote',
    },
    undo: { button: 'Undo', text: 'Takes its last change back.', command: 'undo' },
    delete: {
      button: 'Delete',
      text: 'Ends its tasks and deletes it. Undo brings it back within 30 days.',
      command: 'delete',
    },
  },
  task: {
    delete: {
      button: 'Delete',
      text: 'Ends the task. If it belongs to a job, the job makes another.',
      command: 'delete',
    },
  },
  node: {
    cordon: { button: 'Cordon', text: 'No new tasks come to it; those that run stay.', command: 'cordon' },
    uncordon: { button: 'Uncordon', text: 'New tasks may come to it again.', command: 'uncordon' },
    drain: {
      button: 'Drain',
      text: 'No new tasks come to it, and those on it move to other nodes, as far as disruption budgets allow.',
      command: 'drain',
    },
  },
};

export function Actions({ target, namespace, replicas, without = [], shells = [] }: ActionsProps) {
  const query = new URLSearchParams({ target, ...(namespace ? { namespace } : {}) });
  const allowed = usePolled<string[]>(`/actions?${query}`, { everyMs: 60_000 });
  const [asked, ask] = useState<string>();
  const [type = ''] = target.split('/');
  const shown = (allowed.data ?? []).filter((action) => words[type]?.[action] && !without.includes(action));
  const open = allowed.data?.includes('shell') ? shells : [];
  if (shown.length + open.length === 0) return null;
  return (
    <p class="choices">
      {shown.map((action) => (
        <button key={action} type="button" onClick={() => ask(action)}>
          {words[type]![action]!.button}
        </button>
      ))}
      {open.map((container) => (
        <a
          key={container}
          class="button"
          target="_blank"
          rel="noreferrer"
          href={`shell.html#/${[namespace, target.slice(target.indexOf('/') + 1), container].join('/')}`}
        >
          {open.length === 1 ? 'Shell' : `Shell in ${container}`}
        </a>
      ))}
      {asked && (
        <Question
          key={asked}
          {...{ action: asked, target, namespace, replicas }}
          close={() => ask(undefined)}
        />
      )}
    </p>
  );
}

interface QuestionProps extends Omit<ActionsProps, 'without' | 'shells'> {
  action: string;
  close: () => void;
}

function Question({ action, target, namespace, replicas, close }: QuestionProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [count, setCount] = useState(replicas ?? 1);
  const [force, setForce] = useState(false);
  const [said, setSaid] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const [leaving] = useState(() => new AbortController());
  useEffect(() => {
    dialog.current?.showModal();
    return () => leaving.abort();
  }, [leaving]);
  const [type = ''] = target.split('/');
  const { button, text, command } = words[type]![action]!;
  const flags = [
    ...(action === 'scale' ? [`--replicas ${count}`] : []),
    ...(force ? ['--force'] : []),
    ...(namespace ? [`-n ${namespace}`] : []),
  ];
  const act = async (): Promise<void> => {
    setBusy(true);
    setSaid('');
    const choices = { ...(action === 'scale' ? { replicas: count } : {}), ...(force ? { force } : {}) };
    const add = (part: string): void => setSaid((before = '') => before + part);
    await askForText('/actions', add, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      signal: leaving.signal,
      body: JSON.stringify({ action, target, namespace, ...choices }),
    }).catch((error: Error) => add(`error: ${error.message}\n`));
    setBusy(false);
  };
  return (
    <dialog ref={dialog} onClose={close} aria-label={`${button} ${target}`}>
      <h2>
        {button} {target}
      </h2>
      <p>{text}</p>
      {action === 'scale' && (
        <label>
          Tasks{' '}
          <input
            type="number"
            min="0"
            value={count}
            onInput={({ currentTarget }) => setCount(currentTarget.valueAsNumber || 0)}
          />
        </label>
      )}
      {action === 'drain' && (
        <label>
          <input
            type="checkbox"
            checked={force}
            onChange={({ currentTarget }) => setForce(currentTarget.checked)}
          />{' '}
          also end tasks that nothing would make anew
        </label>
      )}
      <p>
        <code>{['gantry', command, target, ...flags].join(' ')}</code>
      </p>
      {said !== undefined && <pre role="status">{said || '…'}</pre>}
      <p class="choices">
        {said === undefined && (
          <button type="button" onClick={() => void act()}>
            {button}
          </button>
        )}
        <button type="button" onClick={() => dialog.current?.close()}>
          {said === undefined ? 'Cancel' : isBusy ? 'Close, and stop waiting' : 'Close'}
        </button>
      </p>
    </dialog>
  );
}
