/**
 * Creates an application from the form for a Git repository, with the user's permissions. An error about one input
 * has a cause that names it, as a field of the request or of the Application.
 */
import { Secret } from '../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { dnsLabelError, dnsSubdomainError } from '../../api/meta/names.ts';
import { ownerReference } from '../../api/meta/object-meta.ts';
import { messageOf } from '../../lib/errors.ts';
import { type AppAccess, readApplication } from '../../operations/apps/app-access.ts';
import { createApplication } from '../../operations/apps/create-application.ts';
import { parseAssignments } from '../../operations/apps/templates/parameters.ts';
import { lacksNamespace } from '../../operations/compose/live-objects.ts';
import { credentialsSecretName, type GitRequest } from '../protocol/http.ts';
import { invalid } from './request-fields.ts';

export interface DeployerSetup {
  /** Installs the programs that a deployer runs, if the cluster's nodes use this machine's. Returns a warning. */
  prepareDeployer?: (() => Promise<string | undefined>) | undefined;
}

export async function createFromGit(access: AppAccess & DeployerSetup, git: GitRequest): Promise<void> {
  const { client, namespace, name } = access;
  const { url, ref, paths, previews: branches } = git;
  const namespaceError = dnsLabelError(namespace);
  if (namespaceError) throw invalid('namespace', namespaceError);
  if (git.previewValues && !branches) throw invalid('git.previewValues', 'need at least one preview branch');
  const stringData = credentialsOf(git);
  const secretName = stringData ? credentialsSecretName(name) : git.secretName;
  const spec = {
    source: { url, ref, paths, secretName },
    values: valuesOf(git.values, 'git.values'),
    previews: branches && { branches, values: valuesOf(git.previewValues, 'git.previewValues') },
  };
  // Unlike the command, the form takes over no application, because its first release would prune the objects.
  if (await readApplication(access).catch(undefinedIfNotFound))
    throw taken('metadata.name', `application/${name} exists; choose another name`);
  const secret = stringData && { metadata: { namespace, name: secretName }, stringData };
  if (secret && !(await lacksNamespace(access)))
    await client.create(Secret, secret, { dryRun: true }).catch((error: unknown) => {
      if (!hasReason(error, 'AlreadyExists')) throw error;
      throw taken(
        'git.credentials',
        `secret/${secretName} exists; use it as an existing Secret, or delete it`,
      );
    });
  if (git.secretName !== undefined) await requireSecret(access, git.secretName);
  // The first line of progress would send the response's status, after which an error can have no causes.
  const steps: string[] = [(await access.prepareDeployer?.()) ?? []].flat();
  try {
    await createApplication({ ...access, onProgress: (step) => steps.push(step) }, spec);
    if (secret) await storeCredentials(access, secret);
  } catch (error) {
    if (steps.length === 0 || !(error instanceof ApiError)) throw error;
    throw new ApiError(error.reason, [...steps, error.message].join('\n'), error.details, error);
  }
  for (const step of steps.slice(0, -1)) access.onProgress(step);
}

function taken(field: string, message: string): ApiError {
  return new ApiError('AlreadyExists', message, { causes: [{ field, message }] });
}

function valuesOf(assignments: string[] | undefined, field: string): Record<string, string> | undefined {
  const wrong = assignments?.find((text) => text.indexOf('=') < 1);
  if (wrong !== undefined)
    throw invalid(field, `must have the form NAME=VALUE, not ${JSON.stringify(wrong)}`);
  return assignments && parseAssignments(assignments);
}

/** Returns the keys of a new Secret. Refuses credentials that the deployer would not use for the URL. */
function credentialsOf(git: GitRequest): Record<string, string> | undefined {
  const { url, username, password, sshKey, knownHosts, secretName } = git;
  const [hasLogin, hasKey] = [(username ?? password) !== undefined, (sshKey ?? knownHosts) !== undefined];
  const isSsh = /^(ssh:\/\/|[\w.-]+@[\w.-]+:)/.test(url);
  const refuse = (rule: string): ApiError => invalid('git.credentials', rule);
  if ([hasLogin, hasKey, secretName !== undefined].filter(Boolean).length > 1)
    throw refuse('must be only one of a token, an SSH key and an existing Secret');
  if (isSsh && !hasKey && secretName === undefined)
    throw refuse('must be an SSH key or an existing Secret, because the URL uses SSH');
  if (hasLogin) {
    if (!/^https?:/.test(url)) throw refuse('can be a token only if the URL starts with https:// or http://');
    if (!password) throw invalid('git.password', 'is required');
    return { ...(username && { username }), password };
  }
  if (!hasKey) return undefined;
  if (!isSsh)
    throw refuse('can be an SSH key only if the URL has the form USER@HOST:PATH or starts with ssh://');
  if (!sshKey?.includes('PRIVATE KEY-----'))
    throw invalid('git.sshKey', 'must be a private key, including its BEGIN and END lines');
  if (!knownHosts) throw invalid('git.knownHosts', 'is required');
  return { 'ssh-privatekey': sshKey, known_hosts: knownHosts };
}

/** A Secret that the user may not read is taken to exist. */
async function requireSecret({ client, namespace }: AppAccess, name: string): Promise<void> {
  const nameError = dnsSubdomainError(name);
  if (nameError) throw invalid('git.secretName', nameError);
  try {
    await client.get(Secret, { namespace, name }).catch(undefinedIf('Forbidden'));
  } catch (error) {
    if (!hasReason(error, 'NotFound')) throw error;
    throw invalid('git.secretName', `must be a Secret in namespace ${namespace}, which has no "${name}"`);
  }
}

/** The Secret comes last, so that a refused form leaves no credentials behind, and the application can own it. */
async function storeCredentials(
  access: AppAccess,
  secret: { metadata: { namespace: string; name: string | undefined }; stringData: Record<string, string> },
): Promise<void> {
  try {
    const ownerReferences = [ownerReference(await readApplication(access))];
    await access.client.create(Secret, { ...secret, metadata: { ...secret.metadata, ownerReferences } });
  } catch (error) {
    throw new ApiError(
      error instanceof ApiError ? error.reason : 'InternalError',
      `secret/${secret.metadata.name} could not be created: ${messageOf(error)}; create it, or delete the application and try again`,
    );
  }
}
