/**
 * Selects the branch or tag that an application follows. The deployer and the controller that checks the repository while
 * the deployer sleeps must select the same one. Pure functions.
 */

/** The refs that a Git server lists. */
export interface Advertisement {
  /** The commit of each branch and tag, by its full name. */
  commits: Map<string, string>;
  /** The full name of the default branch. */
  head: string;
}

export interface RemoteHeads {
  /** The full name and the commit of the branch or tag that the application follows. */
  followed: { ref: string; commit: string };
  /** The commit of every other branch, by its name. */
  branches: ReadonlyMap<string, string>;
}

const branchPrefix = 'refs/heads/';

/**
 * Returns the full names of the refs that have the name, or else that of the default branch. A full name means only
 * that ref, because a branch can be named `refs/tags/v1`.
 */
export function refsNamed({ commits, head }: Advertisement, name: string | undefined): string[] {
  const isFull = name === undefined || name.startsWith('refs/');
  const candidates = isFull ? [name ?? head] : [`${branchPrefix}${name}`, `refs/tags/${name}`];
  return candidates.filter((each) => commits.has(each));
}

/** Returns the commit of each branch by its name, without the branch whose full name is `ref`. */
export function otherBranches({ commits }: Advertisement, ref: string | undefined): Map<string, string> {
  const branches = new Map<string, string>();
  for (const [each, commit] of commits)
    if (each !== ref && each.startsWith(branchPrefix)) branches.set(each.slice(branchPrefix.length), commit);
  return branches;
}
