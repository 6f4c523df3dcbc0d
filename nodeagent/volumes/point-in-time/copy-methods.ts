/**
 * The two ways to make a point-in-time copy of a volume. Each is a pair of scripts for confined-script.ts: `live`
 * runs while tasks still write, and `paused` completes the copy while they are frozen.
 */

export interface CopyMethod {
  live: string;
  paused: string;
}

/** Shares the files' blocks, within one filesystem that is mounted at /work. Paths are relative to it. */
export function reflinkCopy(from: string, to: string): CopyMethod {
  const quoted = (path: string): string => `'/work/${path.replaceAll("'", `'\\''`)}'`;
  return {
    // Flush before the pause, because a reflink first writes a file's dirty pages, which would lengthen the pause.
    live: 'sync -f /work',
    paused: `cp --archive --reflink=always -T ${quoted(from)} ${quoted(to)}`,
  };
}

const rsync = `rsync --archive --hard-links --acls --xattrs --sparse --numeric-ids --delete --modify-window=-1 \\
  --filter='-x system.*' --filter='-x security.selinux' /source/ /work/data/`;
const listFiles = (test: string): string => `find . ! -type d ${test} -printf '%i %C@ %p\\0'`;

/**
 * Copies /source to /work/data, and then again the files that changed meanwhile.
 *
 * A modification time does not prove that a file is unchanged, so the scripts compare inode numbers and change
 * times, which no task can set. A file that changed in the second before the start counts as changed, because a
 * second write within one clock tick leaves the same time. After the sync, the next write through a memory mapping
 * updates the time too. Errors of the first pass do not matter, because the second repeats what is missing.
 */
export const twoPassCopy: CopyMethod = {
  live: `cd /source
since=@$(($(date +%s) - 1))
sync -f .
${listFiles('! -newerct "$since"')} | sort -z -T /work >/work/settled
${rsync} || true`,
  paused: `cd /source
${listFiles('')} >/work/current
mkdir -p /work/data
cd /work/data
sort -z -T /work /work/current | comm -z -13 /work/settled - | cut -z -d ' ' -f 3- >/work/changed
xargs -0 -r rm -rf -- </work/changed || true
${rsync}`,
};
