/** Derives the names of a branch's preview. The deployer and the preview controller must agree on them. */
import { sha256Hex } from '../../../lib/sha256.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { composeObjectName } from '../tasks/compose-annotations.ts';

const maxLength = 40;

/** Returns the DNS label that precedes the preview's host names: `feature/login` becomes `feature-login`. */
function previewName(branch: string): string {
  const name = composeObjectName(branch);
  return name !== '' && name.length <= maxLength ? name : hashedName(branch);
}

function hashedName(branch: string): string {
  return composeObjectName(`${composeObjectName(branch).slice(0, maxLength - 7)}-${sha256Hex(branch, 6)}`);
}

/** The hash includes the application's UID, so that applications of the same name get different namespaces. */
export function previewNamespace({ metadata: { name, uid } }: KubeObject, branch: string): string {
  const start = `${name}-${previewName(branch)}`.slice(0, 54);
  return composeObjectName(`${start}-${sha256Hex(`${uid}/${branch}`, 8)}`);
}

/** Returns the prefixes that a branch's host names can have. The second is for when another branch has the first. */
export function previewNameChoices(branch: string): [plain: string, hashed: string] {
  return [previewName(branch), hashedName(branch)];
}
