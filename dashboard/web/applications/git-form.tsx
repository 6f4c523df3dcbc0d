/** The form that deploys a Git repository, as `gantry app create --git` does. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { credentialsSecretName } from '../../protocol/http.ts';
import { commandOf } from '../actions/action-texts.ts';
import { RequestError } from '../data/request.ts';
import { useNamespace } from '../state/preferences.ts';
import { addressOf } from '../state/routing.ts';
import { Command } from '../ui/code.tsx';
import { Card, Notice } from '../ui/panels.tsx';
import { createAndOpen } from './creation.tsx';
import {
  credentialTypes,
  errorsByField,
  type GitField,
  type GitTexts,
  gitRequestOf,
  suggestedName,
} from './git-request.ts';

interface Outcome {
  isBusy?: boolean;
  errors?: GitTexts | undefined;
  /** An error that belongs to no field. */
  message?: string;
}

export function GitForm() {
  const form = useRef<HTMLFormElement>(null);
  const [typed, setTyped] = useState<GitTexts>({
    namespace: useNamespace() || 'default',
    credentials: 'none',
  });
  const [outcome, setOutcome] = useState<Outcome>({});
  useLayoutEffect(() => form.current?.querySelector<HTMLElement>('[aria-invalid=true]')?.focus(), [outcome]);
  const texts = { name: suggestedName(typed.url), ...typed };
  const git = gitRequestOf(texts);
  const name = texts.name.trim() || 'NAME';
  const request = {
    action: 'create' as const,
    target: `application/${name}`,
    namespace: texts.namespace?.trim() ?? '',
    git,
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    setOutcome({ isBusy: true });
    createAndOpen(request).catch((error: Error) => {
      const errors = error instanceof RequestError ? errorsByField(error.causes) : undefined;
      setOutcome(errors ? { errors } : { message: error.message });
    });
  };
  const field = (id: GitField) => ({
    id,
    value: texts[id] ?? '',
    error: outcome.errors?.[id],
    onValue: (value: string) => setTyped((before) => ({ ...before, [id]: value })),
  });
  return (
    <Card title="Deploy a Git repository">
      <form ref={form} class="stack narrow" onSubmit={submit}>
        <p>
          The cluster builds and releases each commit. Everyone who can push to the branch gets the
          permissions of the service account <code>deployer</code>, which is created with the role{' '}
          <code>edit</code> in the namespace.
        </p>
        <Field
          {...field('url')}
          label="Repository URL"
          help="Such as https://git.example.com/team/shop.git or git@git.example.com:team/shop.git."
          required
        />
        <div class="field-pair">
          <Field {...field('name')} label="Name" help="Lowercase letters, digits and hyphens." required />
          <Field {...field('namespace')} label="Target namespace" help="Created if it is missing." required />
        </div>
        <Field {...field('ref')} label="Branch or tag" help="Defaults to the repository's default branch." />
        <Field
          {...field('paths')}
          label="Paths"
          help="Compose files, manifests, a Kustomization, or a chart and its values files, one per line. Defaults to the repository's root."
          rows={2}
        />
        <Field
          {...field('values')}
          label="Values"
          help="Compose variables or Helm values, one NAME=VALUE per line. Viewers can read them, so enter no secrets."
          rows={2}
        />
        <Credentials field={field} secretName={credentialsSecretName(name)} />
        <Field
          {...field('previews')}
          label="Preview branches"
          help="Each matching branch is deployed into a namespace of its own. One pattern per line, such as feature/*."
          rows={2}
        />
        {(git.previews ?? git.previewValues) && (
          <Field
            {...field('previewValues')}
            label="Preview values"
            help="Previews get these in place of the values above, one NAME=VALUE per line."
            rows={2}
          />
        )}
        <Command text={commandOf(request)} />
        {outcome.message && <Notice type="error">{outcome.message}</Notice>}
        <div class="row">
          <button type="submit" class="primary" disabled={outcome.isBusy}>
            Deploy
          </button>
          <a href={addressOf('applications')}>Cancel</a>
        </div>
      </form>
    </Card>
  );
}

interface FieldState {
  id: GitField;
  value: string;
  error: string | undefined;
  onValue: (value: string) => void;
}

function Credentials({ field, secretName }: { field: (id: GitField) => FieldState; secretName: string }) {
  const choice = field('credentials');
  const stored = `Stored in the Secret ${secretName}, which is deleted with the application.`;
  return (
    <>
      <Field {...choice} label="Credentials" choices={credentialTypes} />
      {choice.value === 'token' && (
        <>
          <Field {...field('username')} label="User name" help="Defaults to git." />
          <Field {...field('password')} label="Token or password" help={stored} type="password" required />
        </>
      )}
      {choice.value === 'ssh' && (
        <>
          <Field
            {...field('sshKey')}
            label="Private key"
            help={`Without a passphrase. ${stored}`}
            rows={4}
            required
          />
          <Field
            {...field('knownHosts')}
            label="Known hosts"
            help="The output of ssh-keyscan for the Git server."
            rows={2}
            required
          />
        </>
      )}
      {choice.value === 'secret' && (
        <Field
          {...field('secretName')}
          label="Secret"
          help="A Secret in the namespace with the keys username and password, or ssh-privatekey and known_hosts, and optionally ca.crt."
          required
        />
      )}
    </>
  );
}

interface FieldProps extends FieldState {
  label: string;
  help?: string;
  required?: boolean;
  type?: 'password';
  /** Makes the field a text area. */
  rows?: number;
  /** Makes the field a list of these labels, by value. */
  choices?: Readonly<Record<string, string>>;
}

function Field({ id: name, label, help, error, rows, choices, type, onValue, ...rest }: FieldProps) {
  const id = `git-${name}`;
  const control = {
    ...rest,
    id,
    'aria-invalid': error !== undefined,
    'aria-describedby': `${id}-help`,
    onInput: ({ currentTarget }: { currentTarget: { value: string } }) => onValue(currentTarget.value),
  };
  // A browser's spell checker may send the text to a service, and its password manager would enter the user's login.
  const text = {
    spellcheck: false,
    autocapitalize: 'none',
    autocomplete: type ? 'new-password' : 'off',
  } as const;
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {choices ? (
        <select {...control}>
          {Object.entries(choices).map(([value, title]) => (
            <option key={value} value={value}>
              {title}
            </option>
          ))}
        </select>
      ) : rows ? (
        <textarea {...control} {...text} class="code" rows={rows} />
      ) : type ? (
        <input {...control} {...text} type={type} />
      ) : (
        <input {...control} {...text} />
      )}
      <div id={`${id}-help`}>
        {error && (
          <p class="field-error" role="alert">
            {error}
          </p>
        )}
        {help && <small>{help}</small>}
      </div>
    </div>
  );
}
