/**
 * Posts a commit status to GitHub, GitLab or Gitea, as the keys `commit-status-*` of the Git Secret configure it.
 *
 * Invariant: the token goes only to the configured server, because no redirect is followed, and is in no message.
 */
import { commitStatusKeyPrefix } from '../../../api/kinds/applications/application-names.ts';
import type { CommitStatus } from '../../../api/kinds/applications/application-shapes.ts';
import { messageOf } from '../../../lib/errors.ts';
import { isJsonObject, tryParseJson } from '../../../lib/json.ts';
import { sendOutbound } from '../../../lib/outbound/request.ts';
import { readUpTo } from '../../../lib/read-all.ts';

const keys = {
  token: `${commitStatusKeyPrefix}token`,
  provider: `${commitStatusKeyPrefix}provider`,
  url: `${commitStatusKeyPrefix}url`,
};
const timeoutMs = 15_000;
const maxResponseBytes = 16 * 1024;

interface Provider {
  /** Returns the URL to which the ID of a commit is appended. `server` has no trailing slash. */
  statusesUrl(server: string, project: string): string;
  headers(token: string): Record<string, string>;
  states: Record<CommitStatus['state'], string>;
}

const githubStates = { Pending: 'pending', Succeeded: 'success', Failed: 'failure', Superseded: 'error' };

const providers = {
  github: {
    statusesUrl: (server, project) => {
      const { host } = new URL(server);
      const api =
        host === 'github.com' || host.endsWith('.ghe.com') ? `https://api.${host}` : `${server}/api/v3`;
      return `${api}/repos/${project}/statuses/`;
    },
    headers: (token) => ({ authorization: `Bearer ${token}`, accept: 'application/vnd.github+json' }),
    states: githubStates,
  },
  gitlab: {
    statusesUrl: (server, project) => `${server}/api/v4/projects/${project.replaceAll('/', '%2F')}/statuses/`,
    headers: (token) => ({ 'private-token': token }),
    states: { Pending: 'running', Succeeded: 'success', Failed: 'failed', Superseded: 'canceled' },
  },
  gitea: {
    statusesUrl: (server, project) => `${server}/api/v1/repos/${project}/statuses/`,
    headers: (token) => ({ authorization: `token ${token}` }),
    states: { ...githubStates, Superseded: 'warning' },
  },
} satisfies Record<string, Provider>;

type ProviderName = keyof typeof providers;

const providerOfHost = new Map<string, ProviderName>([
  ['github.com', 'github'],
  ['gitlab.com', 'gitlab'],
  ['gitea.com', 'gitea'],
  ['codeberg.org', 'gitea'],
]);

export interface StatusApi {
  provider: ProviderName;
  statusesUrl: string;
  token: string;
  ca: string | undefined;
}

export class CommitStatusError extends Error {
  /**
   * `Settings`: no request succeeds until the user changes something. `Commit`: the server may accept the statuses of
   * other commits. `Outage`: the same request may succeed later.
   */
  readonly scope: 'Settings' | 'Commit' | 'Outage';
  readonly retryAfterMs: number;

  constructor(scope: CommitStatusError['scope'], message: string, retryAfterMs = 0) {
    super(message);
    this.scope = scope;
    this.retryAfterMs = retryAfterMs;
  }
}

/** Returns undefined if the Secret does not ask for statuses. Throws CommitStatusError if its settings are wrong. */
export function statusApiOf(
  repositoryUrl: string,
  data: Readonly<Record<string, string>>,
): StatusApi | undefined {
  const given = Object.keys(data).filter((key) => key.startsWith(commitStatusKeyPrefix));
  if (given.length === 0) return undefined;
  const text = (key: string): string | undefined =>
    Buffer.from(data[key] ?? '', 'base64')
      .toString()
      .trim() || undefined;
  const wrong = (message: string) => new CommitStatusError('Settings', message);
  const unknown = given.find((key) => !Object.values(keys).includes(key));
  if (unknown)
    throw wrong(`the Git Secret has the unknown key ${unknown}; use ${Object.values(keys).join(', ')}`);
  const token = text(keys.token);
  if (!token || !/^[!-~]+$/.test(token)) throw wrong(`the Git Secret needs a token in its key ${keys.token}`);
  const named = text(keys.url);
  if (named !== undefined && !(/^https?:\/\/[^\s?#@]+$/.test(named) && URL.canParse(named)))
    throw wrong(
      `${keys.url} in the Git Secret must be the URL of the server, such as https://example.com/gitlab`,
    );
  const { origin, path, isHttp } = locationOf(repositoryUrl);
  const server = new URL(named ?? origin);
  const provider = (text(keys.provider) ?? providerOfHost.get(server.hostname) ?? '') as ProviderName;
  if (!Object.hasOwn(providers, provider))
    throw wrong(
      `set ${keys.provider} in the Git Secret to github, gitlab or gitea, whichever ${server.host} runs`,
    );
  const subpath = segmentsOf(server.pathname);
  // Only GitLab has nested groups, so on other servers whatever precedes the owner is a subpath.
  const hasSubpath = isHttp && subpath.every((segment, at) => path[at] === segment);
  const project = provider === 'gitlab' ? path.slice(hasSubpath ? subpath.length : 0) : path.slice(-2);
  if (project.length < 2) throw wrong(`${repositoryUrl} does not name an owner and a repository`);
  const root = [server.origin, ...(named === undefined && isHttp ? path.slice(0, -project.length) : subpath)];
  const statusesUrl = providers[provider].statusesUrl(root.join('/'), project.join('/'));
  return { provider, statusesUrl, token, ca: text('ca.crt') };
}

const segmentsOf = (path: string): string[] => path.split('/').filter((segment) => segment !== '');

/** A server that is reached with SSH is assumed to serve HTTPS under the same name. */
function locationOf(repositoryUrl: string): { origin: string; path: string[]; isHttp: boolean } {
  const url = new URL(
    /^\w+:\/\//.test(repositoryUrl) ? repositoryUrl : `ssh://${repositoryUrl.replace(':', '/')}`,
  );
  const isHttp = /^https?:$/.test(url.protocol);
  const host = url.hostname.replace(/^(?:alt)?ssh\.(?=git(?:hub|lab)\.com$)/, '');
  const path = segmentsOf(url.pathname.replace(/\.git\/*$/, ''));
  return { origin: isHttp ? url.origin : `https://${host}`, path, isHttp };
}

/** `context` names the status among those of other programs. Throws CommitStatusError, also if the signal aborts. */
export async function postStatus(
  { provider, statusesUrl, token, ca }: StatusApi,
  { commit, ref, state, description, url: link }: CommitStatus,
  { context, signal }: { context: string; signal: AbortSignal },
): Promise<void> {
  const { headers, states } = providers[provider];
  const url = new URL(statusesUrl + commit);
  const body = {
    state: states[state],
    context,
    description,
    target_url: link,
    ...(provider === 'gitlab' && { ref }),
  };
  const timeout = AbortSignal.timeout(timeoutMs);
  const unreachable = (error: unknown): never => {
    const why = timeout.aborted ? `no response within ${timeoutMs / 1000} s` : messageOf(error);
    throw new CommitStatusError('Outage', `${url.origin} cannot be reached: ${why}`);
  };
  const response = await sendOutbound(url, {
    method: 'POST',
    headers: { ...headers(token), 'content-type': 'application/json', 'user-agent': 'gantry-deployer' },
    body: JSON.stringify(body),
    signal: AbortSignal.any([signal, timeout]),
    ca,
  }).catch(unreachable);
  const answer = tryParseJson((await readUpTo(response, maxResponseBytes).catch(unreachable)).toString());
  const { statusCode: code = 0 } = response;
  if (code === 201) return;
  const said = isJsonObject(answer) && typeof answer['message'] === 'string' ? answer['message'] : '';
  // GitLab refuses to repeat a running status, which a restarted deployer may do.
  if (code === 400 && state === 'Pending' && said.startsWith('Cannot transition status')) return;
  const detail =
    said &&
    ` (${said
      .replaceAll(token, '***')
      .replace(/[^ -~]+/g, ' ')
      .slice(0, 200)})`;
  const problem = `${url.href} answered ${code}${detail}`;
  const retryAfterMs = Math.min(Number(response.headers['retry-after']) || 0, 3600) * 1000;
  const isLimited = retryAfterMs > 0 || response.headers['x-ratelimit-remaining'] === '0';
  if (isLimited || code === 409 || code === 429 || code > 500)
    throw new CommitStatusError('Outage', problem, retryAfterMs);
  if (code === 500) throw new CommitStatusError('Commit', problem);
  const advice =
    code < 400
      ? `; redirects are not followed, so check spec.source.url and ${keys.url}`
      : `; check that ${keys.token} may write the statuses of this repository`;
  throw new CommitStatusError([400, 404, 422].includes(code) ? 'Commit' : 'Settings', problem + advice);
}
