/** Parses and validates the request that a button of the dashboard sends. */

import type { ActionRequest } from '../protocol/http.ts';
import {
  fieldsIn,
  invalid,
  optionalCount,
  optionalFlag,
  optionalText,
  optionalTexts,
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
  };
}
