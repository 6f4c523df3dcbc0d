/** Edits an object in two steps: the user changes the YAML, and then reviews the effect and applies it. */
import { useState } from 'preact/hooks';
import type { EditReview } from '../../protocol/http.ts';
import type { ObjectAddress } from '../../protocol/kinds.ts';
import { fetchJson, useFetched } from '../data/fetched.ts';
import { jsonPost, withQuery } from '../data/request.ts';
import { currentKey } from '../login/key.ts';
import { objectAddress } from '../state/routing.ts';
import { Card, Loaded, Notice } from '../ui/panels.tsx';
import { Review } from './review.tsx';
import { CodeEditor } from './yaml-tab.tsx';

interface Draft {
  original: string;
  edited: string;
}

/** Unapplied edits by the object's address. They survive a visit to another page, but not a logout. */
const drafts = new Map<string, Draft>();
addEventListener('beforeunload', (event) => drafts.size > 0 && event.preventDefault());
addEventListener('storage', () => currentKey() === '' && drafts.clear());

export function EditTab({ address }: { address: ObjectAddress }) {
  const { data, error } = useFetched<{ editable: string }>(withQuery('/object/yaml', address));
  const draft =
    drafts.get(objectAddress(address)) ?? (data && { original: data.editable, edited: data.editable });
  return (
    <Loaded of={{ data: draft, error }}>{(initial) => <Editor address={address} initial={initial} />}</Loaded>
  );
}

function Editor({ address, initial }: { address: ObjectAddress; initial: Draft }) {
  const page = objectAddress(address);
  const [{ original, edited: firstText }] = useState(initial);
  const [edited, setEdited] = useState(firstText);
  const [{ review, error, isBusy }, setStep] = useState<{
    review?: EditReview & { edited: string };
    error?: string;
    isBusy?: boolean;
  }>({});
  const change = (text: string): void => {
    setEdited(text);
    if (text === original) drafts.delete(page);
    else drafts.set(page, { original, edited: text });
  };
  const leave = (): void => {
    drafts.delete(page);
    location.hash = page;
  };
  const send = (): void => {
    setStep({ review, isBusy: true });
    // Apply the text that was reviewed, even if the user kept typing while the review was loading.
    const request = { ...address, original, edited: review?.edited ?? edited, apply: review?.version };
    fetchJson<EditReview>('/object/edit', jsonPost(request)).then(
      (answer) => (review ? leave() : setStep({ review: { ...answer, edited } })),
      ({ message }: Error) => setStep({ error: message }),
    );
  };
  const applyLabel = review?.conflicts.length ? 'Overwrite and apply' : 'Apply';
  const tools = (
    <div class="row">
      <button type="button" disabled={isBusy} onClick={review ? () => setStep({}) : leave}>
        {review ? 'Back to the editor' : 'Discard'}
      </button>
      <button
        type="button"
        class="primary"
        disabled={isBusy || edited === original || review?.diff.length === 0}
        onClick={send}
      >
        {isBusy ? 'Working…' : review ? applyLabel : 'Review changes'}
      </button>
    </div>
  );
  return (
    <Card title={review ? 'Review' : 'Edit'} tools={tools}>
      {error && (
        <Notice type="error">
          <code>{error}</code>
        </Notice>
      )}
      {address.type === 'secrets' && !review && (
        <p class="quiet">
          Hidden values are kept. To set a value, add it as plain text under <code>stringData</code>.
        </p>
      )}
      <div hidden={review !== undefined}>
        <CodeEditor text={firstText} onChange={change} />
      </div>
      {review && <Review of={review} />}
    </Card>
  );
}
