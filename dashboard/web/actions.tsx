/**
 * Buttons for the actions that the user may take on an object. Each opens a dialog that explains the action
 * and shows the equivalent command.
 */
import { useEffect, useRef, useState } from 'preact/hooks';
import { actionTexts } from './action-texts.ts';
import { streamText } from './authenticated-request.ts';
import { usePolled } from './polled.ts';

interface ActionsProps {
  /** The object that the actions apply to, such as `job/web`. */
  target: string;
  namespace?: string;
  /** The current number of replicas, if the target is a job. */
  replicas?: number | undefined;
  /** Actions to hide because they do not apply in the object's current state. */
  without?: readonly string[];
  /** The containers in which the user can open a shell. Applies only to a running task. */
  shells?: readonly string[];
}

export function Actions({ target, namespace, replicas, without = [], shells = [] }: ActionsProps) {
  const query = new URLSearchParams({ target, ...(namespace ? { namespace } : {}) });
  const allowed = usePolled<string[]>(`/actions?${query}`, { everyMs: 60_000 });
  const [asked, ask] = useState<string>();
  const [type = ''] = target.split('/');
  const shown = (allowed.data ?? []).filter(
    (action) => actionTexts[type]?.[action] && !without.includes(action),
  );
  const open = allowed.data?.includes('shell') ? shells : [];
  if (shown.length + open.length === 0) return null;
  return (
    <p class="choices">
      {shown.map((action) => (
        <button key={action} type="button" onClick={() => ask(action)}>
          {actionTexts[type]![action]!.button}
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
        <ConfirmDialog
          key={asked}
          {...{ action: asked, target, namespace, replicas }}
          close={() => ask(undefined)}
        />
      )}
    </p>
  );
}

interface ConfirmDialogProps extends Omit<ActionsProps, 'without' | 'shells'> {
  action: string;
  close: () => void;
}

function ConfirmDialog({ action, target, namespace, replicas, close }: ConfirmDialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [count, setCount] = useState(replicas ?? 1);
  const [force, setForce] = useState(false);
  const [output, setOutput] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const [leaving] = useState(() => new AbortController());
  useEffect(() => {
    dialog.current?.showModal();
    return () => leaving.abort();
  }, [leaving]);
  const [type = ''] = target.split('/');
  const { button, text, command } = actionTexts[type]![action]!;
  // Split the output into progress text and an error. If a node drain fails after the server has begun to
  // respond, the output ends with a line that starts with `error: `.
  const [, progress, failure] = /^(.*?)((?<=^|\n)error: .*)?$/s.exec(output ?? '') ?? [];
  const flags = [
    ...(action === 'scale' ? [`--replicas ${count}`] : []),
    ...(force ? ['--force'] : []),
    ...(namespace ? [`-n ${namespace}`] : []),
  ];
  const act = async (): Promise<void> => {
    setBusy(true);
    setOutput('');
    const choices = { ...(action === 'scale' ? { replicas: count } : {}), ...(force ? { force } : {}) };
    const add = (part: string): void => setOutput((before = '') => before + part);
    await streamText('/actions', add, {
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
          also evict tasks that no controller will recreate
        </label>
      )}
      <p>
        <code>{['gantry', command, target, ...flags].join(' ')}</code>
      </p>
      {(progress || isBusy) && <pre role="status">{progress || '…'}</pre>}
      {failure && (
        <pre role="alert" class="error">
          {failure}
        </pre>
      )}
      {isBusy && action === 'drain' && (
        <p class="quiet">
          The drain continues for up to an hour if you close this dialog or the page. Uncordoning the node
          does not stop it.
        </p>
      )}
      <p class="choices">
        {output === undefined && (
          <button type="button" onClick={() => void act()}>
            {button}
          </button>
        )}
        <button type="button" onClick={() => dialog.current?.close()}>
          {output === undefined ? 'Cancel' : 'Close'}
        </button>
      </p>
    </dialog>
  );
}
