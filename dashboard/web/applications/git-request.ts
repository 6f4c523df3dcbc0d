/** Turns the text of the form for a Git repository into a request, and the server's errors into its fields. Pure. */
import type { Cause } from '../../../api/meta/api-error.ts';
import type { GitRequest } from '../../protocol/http.ts';

export const credentialTypes = {
  none: 'None: the repository is public',
  token: 'Access token or password',
  ssh: 'SSH key',
  secret: 'Existing Secret',
} as const;

/** Maps each field of the form to the names that errors have for it. */
const errorFields = {
  url: ['git.url', 'spec.source.url'],
  name: ['target', 'metadata.name'],
  namespace: ['namespace'],
  ref: ['spec.source.ref'],
  paths: ['spec.source.paths'],
  values: ['git.values', 'spec.values'],
  credentials: ['git.credentials'],
  username: [],
  password: ['git.password'],
  sshKey: ['git.sshKey'],
  knownHosts: ['git.knownHosts'],
  secretName: ['git.secretName', 'spec.source.secretName'],
  previews: ['spec.previews.branches'],
  previewValues: ['git.previewValues', 'spec.previews.values'],
} satisfies Record<string, string[]>;

export type GitField = keyof typeof errorFields;
export type GitTexts = Partial<Record<GitField, string>>;

/** Leaves out the credentials of the types that are not chosen. */
export function gitRequestOf(typed: GitTexts): GitRequest {
  const text = (field: GitField): string | undefined => typed[field]?.trim() || undefined;
  const lines = (field: GitField): string[] | undefined => text(field)?.split(/\s*\n\s*/);
  const { credentials } = typed;
  return {
    url: text('url') ?? '',
    ref: text('ref'),
    paths: lines('paths'),
    values: lines('values'),
    previews: lines('previews'),
    previewValues: lines('previewValues'),
    ...(credentials === 'token' && { username: text('username'), password: text('password') }),
    ...(credentials === 'ssh' && { sshKey: text('sshKey'), knownHosts: text('knownHosts') }),
    ...(credentials === 'secret' && { secretName: text('secretName') }),
  };
}

/** Returns the last part of the repository's path, as a valid name. */
export function suggestedName(url = ''): string {
  const [, last = ''] = /[^/:][/:]([^/:]+)\/*$/.exec(url.trim()) ?? [];
  return last
    .toLowerCase()
    .replace(/\.git$/, '')
    .replace(/[^a-z\d]+/g, '-')
    .replace(/^-|-$/g, '');
}

/** Returns undefined unless every cause belongs to a field, so that the form can show the whole message instead. */
export function errorsByField(causes: readonly Cause[]): GitTexts | undefined {
  const errors: GitTexts = {};
  for (const { field: path, message } of causes) {
    const list = path.replace(/\[\d+\]$/, '');
    const field = (Object.keys(errorFields) as GitField[]).find((each) =>
      (errorFields[each] as string[]).includes(list),
    );
    if (!field) return undefined;
    errors[field] = errors[field] ? `${errors[field]}\n${message}` : message;
  }
  return causes.length > 0 ? errors : undefined;
}
