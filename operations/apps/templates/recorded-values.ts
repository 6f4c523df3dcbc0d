/** Keeps the values that a template's release has recorded from borrowing the permissions of the user who renders it. */
import { memberOf } from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { isEditable } from '../../../controllers/applications/remove-objects.ts';
import type { Manifest } from '../../apply/manifest.ts';
import { desiredObjects } from '../../apply/manifest-objects.ts';
import type { AppAccess } from '../app-access.ts';
import { editorLimit } from '../editor-limit.ts';
import { markManifests } from '../membership.ts';
import { shownMember } from '../prune.ts';
import type { Values } from './parameters.ts';
import type { Template } from './template.ts';

export interface Rendering {
  template: Template;
  manifests: readonly Manifest[];
  /** The values that the user has not given, but that come from objects which editors can write. */
  recorded: Values;
}

/** Throws ApiError Forbidden if a recorded value goes into an object that needs a write beyond the role `edit`. */
export async function requireConfirmedValues(
  access: AppAccess,
  application: Application,
  { template, manifests, recorded }: Rendering,
): Promise<void> {
  const chosen = template.parameters.filter(
    (each) => Object.hasOwn(recorded, each.name) && recorded[each.name] !== each.default,
  );
  if (chosen.length === 0) return;
  const limit = await editorLimit(access, application);
  for (const one of await desiredObjects(markManifests(manifests, access), access, {})) {
    const member = memberOf(one.object);
    // No value makes the roles of a built-in template grant more than they do anyway.
    if (!template.name.startsWith('custom/') && !isEditable(member, application)) continue;
    const source = JSON.stringify(
      template.manifests.find(({ place }) => place === one.manifest.place)?.object ?? {},
    );
    const used = chosen.filter(({ name }) =>
      new RegExp(`\\bparameters\\b(?!\\.(?!${name}\\b))`).test(source),
    );
    if (used.length === 0 || !(await limit.excludes(one))) continue;
    const flags = used.map(({ name }) => `--set ${name}=${JSON.stringify(recorded[name])}`).join(' ');
    throw new ApiError(
      'Forbidden',
      `the role edit may not change ${shownMember(member)}, but editors can change the recorded values that it uses; if these are right, give them to 'gantry app sync ${access.name}': ${flags}`,
    );
  }
}
