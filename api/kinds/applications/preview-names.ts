/** Derives the names of a branch's preview. The deployer and the preview controller must agree on them. */
import { sha256Hex } from '../../../lib/sha256.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { composeObjectName } from '../tasks/compose-annotations.ts';

const maxLength = 40;

/** Returns the DNS label that precedes the preview's host names: `feature/login` becomes `feature-login`. */
export function previewName(branch: string): string {
  const name = composeObjectName(branch);
  if (name !== '' && name.length <= maxLength) return name;
  return composeObjectName(`${name.slice(0, maxLength - 7)}-${sha256Hex(branch, 6)}`);
}

/** The hash includes the application's UID, so that applications of the same name get different namespaces. */
export function previewNamespace({ metadata: { name, uid } }: KubeObject, branch: string): string {
  const start = `${name}-${previewName(branch)}`.slice(0, 54);
  return composeObjectName(`${start}-${sha256Hex(`${uid}/${branch}`, 8)}`);
}
