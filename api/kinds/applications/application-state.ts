/** Reads the status of an Application. Pure functions that load no schema. */

import type { NewCondition } from '../../meta/conditions.ts';
import { type KubeObject, keyOf } from '../../meta/object-meta.ts';
import { apiGroupOf } from '../names.ts';
import { composeObjectName, projectLabel } from '../tasks/compose-annotations.ts';
import { applicationAnnotation, requestAnnotation } from './application-names.ts';
import type { Application, ApplicationStatus, Member, Release } from './application-shapes.ts';

export const conditionTypes = {
  /** Whether the last release succeeded. Unknown while the deployer works. */
  released: 'Released',
  source: 'SourceAvailable',
  deployer: 'DeployerCreated',
  previews: 'PreviewsCreated',
  /** Present only while the Git server does not accept a commit status. */
  commitStatus: 'CommitStatusPosted',
  /** False until the owner of an application from an earlier version has set `spec.previews.isolated`. */
  isolation: 'PreviewsIsolated',
} as const;

export const shortCommit = (commit: string): string => commit.slice(0, 7);

/** Names a release in a message, as in `release 4 (commit 1a2b3c4)`. */
export function releaseName({ number, commit }: Release): string {
  return `release ${number}${commit === undefined ? '' : ` (commit ${shortCommit(commit)})`}`;
}

/** Returns the last release that succeeded or was applied. */
export function currentRelease({ release, releases = [] }: ApplicationStatus): Release | undefined {
  return releases.find(({ number }) => number === release);
}

export function isActive({ phase }: Release): boolean {
  return phase === 'Underway' || phase === 'RollingBack';
}

export function isGood({ phase }: Release): boolean {
  return phase === 'Succeeded' || phase === 'Applied';
}

/** Returns the release whose objects were applied last, which can be one that failed. */
export function appliedRelease(status: ApplicationStatus): Release | undefined {
  const last = status.releases?.findLast(({ phase }) => phase !== 'Rejected');
  return last?.phase === 'RolledBack' ? currentRelease(status) : last;
}

/** Returns whether a release in the history was Helm's. Otherwise a Helm release of the same name is not the application's. */
export function usesHelm({ status }: Application): boolean {
  return status.releases?.some(({ helmRevision }) => helmRevision !== undefined) ?? false;
}

/** Returns the name of the template from which the application was created, if any. */
export function templateOf({ spec, status }: Application): string | undefined {
  return spec.source ? undefined : appliedRelease(status)?.template;
}

/** Returns the release to which a rollback returns by default. */
export function previousRelease(status: ApplicationStatus): Release | undefined {
  const applied = appliedRelease(status)?.number ?? 0;
  return status.releases?.findLast((release) => isGood(release) && release.number < applied);
}

/** Returns undefined before the first release. */
export function releasedCondition({ releases = [], progress }: ApplicationStatus): NewCondition | undefined {
  const type = conditionTypes.released;
  const [active, last] = [releases.find(isActive), releases.at(-1)];
  const doing = progress ?? (active && `${releaseName(active)} is under way`);
  if (doing !== undefined) return { type, status: 'Unknown', reason: 'Releasing', message: doing };
  if (!last) return undefined;
  const name = releaseName(last);
  if (isGood(last)) return { type, status: 'True', reason: last.phase, message: `${name} is running` };
  const outcome =
    { Rejected: 'was rejected', RolledBack: 'was rolled back' }[last.phase as string] ?? 'failed';
  return { type, status: 'False', reason: last.phase, message: `${name} ${outcome}: ${last.message ?? ''}` };
}

export type Request = { text: string } & (
  | { type: 'sync' | 'delete' }
  | { type: 'rollback'; release: number }
);

/** Returns the request that the deployer has not accepted yet. Any text of another form asks for a sync. */
export function pendingRequest({ metadata, status }: Application): Request | undefined {
  const text = metadata.annotations?.[requestAnnotation];
  if (text === undefined || text === status.acceptedRequest) return undefined;
  if (text.startsWith('delete/')) return { text, type: 'delete' };
  const release = /^rollback\/(\d{1,9})(\/|$)/.exec(text)?.[1];
  return release === undefined
    ? { text, type: 'sync' }
    : { text, type: 'rollback', release: Number(release) };
}

/** Returns the name of the Secret that holds a release's objects. The UID keeps a recreated application apart. */
export function releaseSecretName({ metadata: { name, uid = '' } }: Application, release: number): string {
  return `${composeObjectName(name)}.release-${release}.${uid.slice(0, 8)}`;
}

export function memberOf({ apiVersion, kind, metadata: { namespace, name } }: KubeObject): Member {
  return { apiVersion, kind, ...(namespace ? { namespace } : {}), name };
}

/** Identifies an object whatever the version of its API. */
export function memberKey({ apiVersion, kind, namespace = '', name }: Member): string {
  return [apiGroupOf(apiVersion), kind, namespace, name].join('/');
}

/** Lists each object once, at its first position and with its last entry. */
export function uniqueMembers(members: readonly Member[]): Member[] {
  return [...new Map(members.map((member) => [memberKey(member), member])).values()];
}

/** Returns the key of the application that an object names as its own: by its annotation, or by its Compose project. */
export function applicationKeyOf({ metadata }: KubeObject): string | undefined {
  const project = metadata.labels?.[projectLabel];
  return metadata.annotations?.[applicationAnnotation] ?? (project && `${metadata.namespace}/${project}`);
}

export function belongsTo(object: KubeObject, application: Pick<KubeObject, 'metadata'>): boolean {
  return applicationKeyOf(object) === keyOf(application);
}
