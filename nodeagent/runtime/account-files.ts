/**
 * Builds /etc/passwd and /etc/group for a container without an image. Programs such as initdb and ssh refuse
 * to run as a user that has no entry. The node's own accounts are never shown. Pure functions.
 */

export type AccountFiles = Record<'passwd' | 'group', string>;

export const defaultAccountFiles: AccountFiles = {
  passwd: 'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n',
  group: 'root:x:0:\nnogroup:x:65534:\n',
};

const needsEntry = (id: number): boolean => id !== 0 && id !== 65534;

/** Returns the files that must replace the default ones, so that the user and all its groups have names. */
export function accountFilesFor(
  { uid, gid }: { uid: number; gid: number },
  supplementalGroups: readonly number[],
): Partial<AccountFiles> {
  // Root keeps the default files. Generated ones are mounted read-only, and root must be able to add accounts.
  if (uid === 0) return {};
  const groups = [...new Set([gid, ...supplementalGroups])]
    .filter(needsEntry)
    .map((id) => `${id === gid ? 'user' : `group${id}`}:x:${id}:\n`);
  return {
    ...(needsEntry(uid) && { passwd: `${defaultAccountFiles.passwd}user:x:${uid}:${gid}::/:/bin/sh\n` }),
    ...(groups.length > 0 && { group: defaultAccountFiles.group + groups.join('') }),
  };
}
