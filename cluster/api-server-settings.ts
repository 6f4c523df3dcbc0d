/** The API server settings that a user can pass to `gantry up`, `gantry server` and `gantry join --server`. */
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { ApiError } from '../api/meta/api-error.ts';
import { messageOf } from '../lib/errors.ts';

export interface ApiServerOptions {
  /** The path of the audit policy file. An empty string restores the default policy. */
  auditPolicyFile?: string;
  /**
   * Extra API server flags without the leading dashes, such as `namespace-storage-limit=2Gi`. An empty string
   * clears the saved flags.
   */
  apiserverFlag?: string[];
}

/** The API server options as saved in the state file of a local cluster or a machine. */
export interface ApiServerSettings {
  /** The absolute path of the audit policy file. */
  auditPolicyFile?: string | undefined;
  apiServerFlags?: string[] | undefined;
}

/** Merges the command-line options into the saved settings. An omitted option keeps its saved value. */
export function planApiServer(options: ApiServerOptions, known: ApiServerSettings = {}): ApiServerSettings {
  const file = options.auditPolicyFile ?? known.auditPolicyFile;
  const flags = options.apiserverFlag?.filter((flag) => flag !== '') ?? known.apiServerFlags;
  return {
    auditPolicyFile: file ? resolve(file) : undefined,
    apiServerFlags: flags?.length ? flags : undefined,
  };
}

export function apiServerSettingsArgs({ auditPolicyFile, apiServerFlags = [] }: ApiServerSettings): string[] {
  return [
    ...(auditPolicyFile === undefined ? [] : ['--audit-policy-file', auditPolicyFile]),
    ...apiServerFlags.map((flag) => `--${flag}`),
  ];
}

/**
 * Validates new API server settings. Call this before stopping the running API server. Throws ApiError
 * BadRequest if the API server would fail to start with these settings.
 */
export async function checkApiServerSettings({
  auditPolicyFile,
  apiServerFlags,
  store,
}: ApiServerSettings & { store: string }): Promise<void> {
  if (auditPolicyFile !== undefined) await checkAuditPolicy(auditPolicyFile);
  if (apiServerFlags !== undefined) await checkFlags(apiServerFlags, store);
}

// The two checks below import the API server's code lazily, because a static import would slow down every
// other command.

async function checkAuditPolicy(file: string): Promise<void> {
  const content = await readFile(file, 'utf8').catch((error: unknown) => {
    const advice = "specify another file, or pass --audit-policy-file '' to use the default policy";
    throw new ApiError('BadRequest', `cannot read the audit policy: ${messageOf(error)}; ${advice}`);
  });
  const { parseAuditPolicy } = await import('../api/server/access/audit-policy.ts');
  await parseAuditPolicy(content, file);
}

async function checkFlags(flags: readonly string[], store: string): Promise<void> {
  const { limitFlags, limitsOf, supportsWorkers } = await import('../api/server/limit-flags.ts');
  const { tokenFlags, tokenSettingsOf } = await import('../api/server/token-flags.ts');
  const known: readonly string[] = [...limitFlags, ...tokenFlags];
  const given = new Map<string, string[]>();
  for (const flag of flags) {
    const [name = '', value] = flag.split(/=(.*)/s);
    if (value === undefined || !known.includes(name))
      throw new ApiError(
        'BadRequest',
        `--apiserver-flag ${JSON.stringify(flag)} must be NAME=VALUE with one of these names: ${known.join(', ')}`,
      );
    given.set(name, [...(given.get(name) ?? []), value]);
  }
  supportsWorkers(store, limitsOf((name) => given.get(name)?.at(-1)).processes);
  tokenSettingsOf((name) => given.get(name) ?? []);
}
