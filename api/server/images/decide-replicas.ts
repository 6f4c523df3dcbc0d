/**
 * Compares what the replicas of the registry hold with the versions that the StoredImages list. Pure functions.
 *
 * Invariant: a replica is removed only if running members have every listed version that it holds or may hold.
 */
import { someNames } from '../../../lib/name-list.ts';
import { counted } from '../../../lib/plural.ts';
import { imageRegistry } from '../../kinds/images/registry-names.ts';
import { wantedCopies } from './registry-job.ts';
import { isBound, isMember, isOnSharedStorage, type Replica } from './registry-replicas.ts';

export interface ListedVersion {
  /** The manifest's directory in a replica's volume, which identifies the version. */
  path: string;
  /** `NAMESPACE/NAME:TAG`, for messages. */
  title: string;
}

export interface Survey<Version extends ListedVersion = ListedVersion> {
  versions: readonly Version[];
  replicas: readonly Replica[];
  /** The paths of the versions that each replica holds, by its name. A replica that did not respond has no entry. */
  contents: ReadonlyMap<string, Set<string>>;
  hasSpareNode: boolean;
  hasSeveralNodes: boolean;
}

function holdersOf({ replicas, contents }: Survey, { path }: ListedVersion): Replica[] {
  return replicas.filter(({ name }) => contents.get(name)?.has(path));
}

/** Returns whether at least `copies` other members have each version that the replica holds or may hold. */
export function isReplicated(survey: Survey, replica: Replica, copies = 1): boolean {
  const isOther = (each: Replica): boolean =>
    each !== replica && isMember(each) && survey.contents.has(each.name);
  const own = survey.contents.get(replica.name);
  const isCovered = (version: ListedVersion): boolean =>
    own?.has(version.path) === false || holdersOf(survey, version).filter(isOther).length >= copies;
  return survey.replicas.filter(isOther).length >= copies && survey.versions.every(isCovered);
}

/** Returns the replica to remove next, if there is one that the cluster does not need. */
export function surplusReplica(survey: Survey): Replica | undefined {
  const { replicas, contents, hasSpareNode } = survey;
  // API servers may differ in which replicas they reach, and must not each remove a different one.
  if (replicas.some((replica) => isMember(replica) && replica.task && !contents.has(replica.name)))
    return undefined;
  const members = replicas.filter(isMember);
  const isSurplus = (replica: Replica): boolean => {
    if (isOnSharedStorage(replica) || replicas.length === 1) return false;
    if (!isBound(replica) && !replica.task)
      return !hasSpareNode || members.filter(isBound).length >= wantedCopies;
    const copies = replica.state === 'leaving' ? Math.min(wantedCopies, members.length) || 1 : wantedCopies;
    return isReplicated(survey, replica, copies);
  };
  const worthOf = (replica: Replica): number => {
    const own = contents.get(replica.name);
    if (replica.state === 'leaving') return -2;
    return own && isMember(replica) ? survey.versions.filter(({ path }) => own.has(path)).length : -1;
  };
  return replicas
    .filter(isSurplus)
    .sort((one, other) => worthOf(one) - worthOf(other) || (one.name < other.name ? 1 : -1))[0];
}

/** Returns the versions that a running member lacks and another replica has. */
export function missingCopies<Version extends ListedVersion>(
  survey: Survey<Version>,
): { version: Version; replica: string }[] {
  const { versions, replicas, contents } = survey;
  return versions
    .filter((version) => holdersOf(survey, version).length > 0)
    .flatMap((version) =>
      replicas
        .filter((replica) => isMember(replica) && contents.get(replica.name)?.has(version.path) === false)
        .map(({ name }) => ({ version, replica: name })),
    );
}

/** Says which images cannot be pulled, or would be lost with a node. `copyProblem` is why the last copy failed. */
export function redundancyProblem(survey: Survey, copyProblem?: string): string | undefined {
  const { versions, replicas, contents } = survey;
  const silent = replicas.find(({ name }) => !contents.has(name));
  const why = silent && `run 'gantry why job/${silent.name} -n ${imageRegistry.namespace}'`;
  const unavailable = versions.filter((version) => holdersOf(survey, version).length === 0);
  if (unavailable.length > 0)
    return `no running registry has ${counted(unavailable.length, 'stored image')} (${someNames(
      unavailable.map(({ title }) => title),
      3,
    )}); ${why ? `${why}, or ` : ''}push them again or delete them`;
  const single = versions.filter((version) => {
    const holders = holdersOf(survey, version);
    return holders.length < wantedCopies && !holders.some(isOnSharedStorage);
  });
  if (single.length === 0 || !survey.hasSeveralNodes) return undefined;
  const nodes = [...new Set(single.flatMap((version) => holdersOf(survey, version)[0]?.node ?? []))];
  const isCopying = replicas.filter((replica) => isMember(replica) && contents.has(replica.name)).length > 1;
  const outlook = isCopying
    ? (copyProblem ?? 'a second copy is being made')
    : silent
      ? `the other registry does not respond; ${why}`
      : 'no other node can hold a copy; add a node without taints, outside node pools that may shrink to zero';
  return `${counted(single.length, 'stored image')} would be lost with node ${nodes.join(' or ')}: ${outlook}`;
}
