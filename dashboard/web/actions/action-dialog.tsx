/** Explains an action, shows the equivalent command, and then the action's output. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { ActionRequest } from '../../protocol/http.ts';
import { streamText } from '../data/authenticated-request.ts';
import { jsonPost } from '../data/request.ts';
import { Command } from '../ui/code.tsx';
import { Notice } from '../ui/panels.tsx';
import { type ActionName, actionTexts, commandOf, deletionRisks } from './action-texts.ts';

export interface AskedAction extends ActionRequest {
  action: ActionName;
  label: string;
}

export function ActionDialog({
  asked: { label, ...initial },
  onClose,
}: {
  asked: AskedAction;
  onClose: () => void;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [request, setRequest] = useState(initial);
  const [typedName, setTypedName] = useState('');
  const [output, setOutput] = useState<string>();
  const [leaving] = useState(() => new AbortController());
  useLayoutEffect(() => {
    dialog.current?.showModal();
    return () => leaving.abort();
  }, []);
  const { action, target, release } = request;
  const title = `${label} ${target}${release === undefined ? '' : ` to release ${release}`}`;
  const [type = '', name] = target.split('/');
  const risk = action === 'delete' ? deletionRisks.get(type) : undefined;
  const submit = (event: Event): void => {
    event.preventDefault();
    if (output !== undefined) return;
    setOutput('');
    const add = (part: string): void => setOutput((before = '') => before + part);
    streamText('/actions', add, { ...jsonPost(request), signal: leaving.signal }).catch((error: Error) =>
      add(`error: ${error.message}\n`),
    );
  };
  return (
    <dialog ref={dialog} onClose={onClose} aria-label={title}>
      <form class="stack" onSubmit={submit}>
        <h2>{title}</h2>
        <p>{risk ?? actionTexts[action].text}</p>
        {action === 'scale' && (
          <label class="field">
            Replicas
            <input
              type="number"
              min="0"
              required
              defaultValue={initial.replicas}
              onInput={({ currentTarget }) =>
                setRequest({ ...request, replicas: currentTarget.valueAsNumber || 0 })
              }
            />
          </label>
        )}
        {action === 'drain' && (
          <label>
            <input
              type="checkbox"
              onChange={({ currentTarget }) => setRequest({ ...request, force: currentTarget.checked })}
            />{' '}
            Also evict tasks that no controller will recreate
          </label>
        )}
        {risk && (
          <label class="field">
            Type "{name}" to confirm
            <input autocomplete="off" onInput={({ currentTarget }) => setTypedName(currentTarget.value)} />
          </label>
        )}
        <Command text={commandOf(request)} />
        {output !== undefined && <Output text={output} />}
        <div class="row end">
          <button type="button" onClick={() => dialog.current?.close()}>
            {output === undefined ? 'Cancel' : 'Close'}
          </button>
          {output === undefined && (
            <button
              type="submit"
              class={action === 'delete' ? 'danger' : 'primary'}
              disabled={risk !== undefined && typedName !== name}
            >
              {label}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

/** If an action fails after the server has begun to respond, its output ends with an `error: ` line. */
function Output({ text }: { text: string }) {
  const [, progress, failure] = /^(.*?)((?<=^|\n)error: .*)?$/s.exec(text) ?? [];
  return (
    <>
      {(progress || !failure) && <pre role="status">{progress || 'Working…'}</pre>}
      {failure && <Notice type="error">{failure.trim()}</Notice>}
    </>
  );
}
