/** The work of a data task that copies one PersistentVolume into a new one. Pure functions. */
import { type FillWork, targetPath } from './source.ts';

/**
 * Keeps holes, hard links, owners, modes, ACLs and extended attributes. Exit code 24 means that a file vanished,
 * which happens only in a volume that has no point-in-time view.
 */
const script = `rsync --archive --hard-links --acls --xattrs --sparse --numeric-ids \\
  --filter='-x system.*' --filter='-x security.selinux' /source/ ${targetPath}/ || [ $? = 24 ]`;

/** With `pointInTime`, the copy is crash-consistent even while tasks write to the volume. */
export function copyOf(name: string, { pointInTime }: { pointInTime: boolean }): FillWork {
  return { script, mounts: { '/source': { persistentVolume: { name, readOnly: true, pointInTime } } } };
}
