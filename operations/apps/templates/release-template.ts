/** Creates an application from a template, or renders its template again with other values (design 0121). */

import type { Release } from '../../../api/kinds/applications/application-shapes.ts';
import { appliedRelease } from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { ApiError, undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { type AppAccess, readApplication } from '../app-access.ts';
import { releaseDirectly, requireNewApplication } from '../direct-release.ts';
import type { Wait } from '../requests.ts';
import { defaultsOf, findTemplate, readClusterDefaults } from './catalog.ts';
import { readMinimums, requireNoOtherData } from './kept-data.ts';
import { isLess, resolveValues, type Values } from './parameters.ts';
import { choosePasswords } from './passwords.ts';
import { renderTemplate } from './render-template.ts';

export interface TemplateRequest {
  template: string;
  values: Values;
  /** If unset, the release ends once its objects are written. */
  wait?: Wait | undefined;
}

/** Leaves room for the suffixes of the objects' names. A Service's name must start with a letter. */
const validName = /^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$/;

/** Can be repeated, also with other values, until a release has succeeded. */
export async function createFromTemplate(access: AppAccess, request: TemplateRequest): Promise<Application> {
  if (!validName.test(access.name))
    throw new ApiError(
      'Invalid',
      `invalid name ${JSON.stringify(access.name)}: use up to 40 lowercase letters, digits and inner hyphens, and start with a letter`,
    );
  await requireNewApplication(access, request.template);
  await requireNoOtherData(access, request.template);
  const defaults = defaultsOf(request.template, await readClusterDefaults(access.client));
  const values = { ...Object.fromEntries(defaults), ...(await withMinimums(access, request.values)) };
  return releaseTemplate(access, undefined, { ...request, values });
}

/** Adds the values that the data of a deleted application needs. Throws ApiError Invalid if a given one is lower. */
async function withMinimums(access: AppAccess, given: Values): Promise<Values> {
  const minimums = await readMinimums(access);
  const lowered = Object.keys(minimums).find((key) => isLess(given[key], minimums[key]));
  // If the application exists, its first release has failed, perhaps because the value was too high.
  if (lowered && !(await readApplication(access).catch(undefinedIfNotFound)))
    throw new ApiError(
      'Invalid',
      `parameter ${lowered} cannot be lowered from ${minimums[lowered]}, because the data of the deleted application "${access.name}" remains`,
    );
  return { ...minimums, ...given };
}

/** The values of the application's last release stay, unless the request replaces them. */
export async function releaseTemplate(
  access: AppAccess,
  application: Application | undefined,
  request: TemplateRequest,
): Promise<Application> {
  const { client, namespace, name } = access;
  const template = await findTemplate(client, request.template);
  const isFirstRelease = application?.status.release === undefined;
  const earlier = (application && appliedRelease(application.status)?.values) ?? {};
  const { all, recorded, warnings } = await resolveValues(access, template, {
    given: request.values,
    earlier,
    isFirstRelease,
  });
  const passwords = await choosePasswords(access, template.passwords, application);
  const { manifests, notes } = renderTemplate(template, {
    name,
    namespace,
    isFirstRelease,
    values: all,
    passwords,
  });
  const origin = {
    template: template.name,
    values: recorded,
    ...(notes && { notes }),
    ...(warnings.length > 0 && { warnings }),
  };
  return releaseDirectly(access, { manifests, origin, wait: request.wait });
}

/** Throws ApiError Conflict if a rollback would lower a parameter that only grows. A rollback needs no template. */
export async function requireNotLowered(
  { client }: AppAccess,
  { status }: Application,
  target: Release,
): Promise<void> {
  const template = await findTemplate(client, target.template!).catch(
    undefinedIf('NotFound', 'Forbidden', 'BadRequest'),
  );
  const values = appliedRelease(status)?.values ?? {};
  for (const { name, growsOnly } of template?.parameters ?? [])
    if (growsOnly && isLess(target.values?.[name], values[name]))
      throw new ApiError(
        'Conflict',
        `parameter ${name} cannot be lowered from ${values[name]}; change the others with 'gantry app sync --set'`,
      );
}
