/** Parses and validates the request that a button of the dashboard sends. */

import { dnsLabelError } from '../../api/meta/names.ts';
import { isJsonObject } from '../../lib/json.ts';
import type { ActionRequest, GitRequest } from '../protocol/http.ts';
import {
  fieldsIn,
  invalid,
  optionalCount,
  optionalFlag,
  optionalText,
  optionalTexts,
  requiredText,
} from './request-fields.ts';

export const maxActionBytes = 64 * 1024;

/** Parses the request body. Throws ApiError BadRequest if it is invalid. */
export function readAction(text: string): ActionRequest {
  const fields = fieldsIn(text);
  const { action, target, namespace } = fields;
  const isName = (value: unknown): value is string =>
    typeof value === 'string' && /^\w[\w.-]{0,252}$/.test(value);
  if (!isName(action)) throw invalid('action', 'must be an action name, such as restart');
  if (typeof target !== 'string' || !/^[a-z][a-z\d.-]*\/[^/]{1,253}$/.test(target))
    throw invalid('target', 'must have the form TYPE/NAME, such as job/web');
  if (namespace !== undefined && !isName(namespace))
    throw invalid('namespace', 'must be a valid namespace name');
  const nameError = fields['git'] !== undefined && dnsLabelError(target.slice(target.indexOf('/') + 1));
  if (nameError) throw invalid('metadata.name', nameError);
  return {
    action,
    target,
    namespace,
    replicas: optionalCount(fields, 'replicas'),
    force: optionalFlag(fields, 'force'),
    revision: optionalText(fields, 'revision'),
    release: optionalCount(fields, 'release'),
    step: optionalText(fields, 'step'),
    template: optionalText(fields, 'template'),
    manifests: optionalText(fields, 'manifests'),
    parameters: optionalTexts(fields, 'parameters'),
    git: fields['git'] === undefined ? undefined : readGit(fields['git']),
  };
}

function readGit(git: unknown): GitRequest {
  if (!isJsonObject(git)) throw invalid('git', 'must be an object');
  const fields = Object.fromEntries(Object.entries(git).map(([name, value]) => [`git.${name}`, value]));
  return {
    url: requiredText(fields, 'git.url'),
    ref: optionalText(fields, 'git.ref'),
    paths: optionalTexts(fields, 'git.paths'),
    values: optionalTexts(fields, 'git.values'),
    previews: optionalTexts(fields, 'git.previews'),
    previewValues: optionalTexts(fields, 'git.previewValues'),
    username: optionalText(fields, 'git.username'),
    password: optionalText(fields, 'git.password'),
    sshKey: optionalText(fields, 'git.sshKey'),
    knownHosts: optionalText(fields, 'git.knownHosts'),
    secretName: optionalText(fields, 'git.secretName'),
  };
}
