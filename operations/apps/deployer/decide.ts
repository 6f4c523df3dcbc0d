/** Decides what the deployer does next. Pure functions. */
import type { Release } from '../../../api/kinds/applications/application-shapes.ts';
import { isActive, pendingRequest } from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { sortedJson } from '../../../lib/json.ts';
import { sha256Hex } from '../../../lib/sha256.ts';

/** The result of the last check of the repository. */
export interface Head {
  ref: string;
  commit: string;
  /** The generation of the application at the check. */
  generation: number | undefined;
  /** The request for a sync that was pending when the check began. */
  request: string | undefined;
}

export type Step =
  | { type: 'rollBack'; release: number; request: string }
  | { type: 'delete'; request: string }
  | { type: 'deploy'; head: Head; request: string | undefined }
  | { type: 'continue'; release: Release }
  | { type: 'idle' };

/** Returns the value of `status.attempted` for a commit. It changes with the settings that affect the rendering. */
export function attemptOf({ spec }: Application, commit: string): string {
  return `${commit}/${sha256Hex(sortedJson([spec.source?.paths, spec.values ?? {}]), 8)}`;
}

export function isRejected({ status }: Application, { commit }: Head): boolean {
  const last = status.releases?.at(-1);
  return last?.phase === 'Rejected' && last.commit === commit && last.restores === undefined;
}

/**
 * A commit is tried once, so that a release that failed or was rolled back does not return. A commit that was rejected
 * changed nothing, and may have failed for a passing reason, so it is tried again when `isRetryDue`.
 */
export function decideStep(application: Application, known: Head | undefined, isRetryDue: boolean): Step {
  const { metadata, status } = application;
  const request = pendingRequest(application);
  if (request?.type === 'delete') return { type: 'delete', request: request.text };
  if (request?.type === 'rollback')
    return { type: 'rollBack', release: request.release, request: request.text };
  const head = known?.generation === metadata.generation ? known : undefined;
  if (head) {
    const isAsked = request !== undefined && request.text === head.request;
    if (
      isAsked ||
      status.attempted !== attemptOf(application, head.commit) ||
      (isRetryDue && isRejected(application, head))
    )
      return { type: 'deploy', head, request: isAsked ? request.text : undefined };
  }
  const release = status.releases?.find(isActive);
  return release ? { type: 'continue', release } : { type: 'idle' };
}

/** Matches a branch against a pattern in which `*` stands for any text, in linear time. */
export function matchesBranch(pattern: string, branch: string): boolean {
  const [first = '', ...parts] = pattern.split('*');
  const last = parts.pop();
  if (last === undefined) return branch === first;
  if (!branch.startsWith(first)) return false;
  let at = first.length;
  for (const part of parts) {
    const found = branch.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return branch.slice(at).endsWith(last);
}
