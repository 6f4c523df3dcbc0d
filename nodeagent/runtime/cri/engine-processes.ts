/**
 * Looks up a container's process, using the status that the CRI container engine reports and the files in
 * /proc.
 */
import { readFile } from 'node:fs/promises';

/** Returns the PID from the verbose status info of containerd or CRI-O, or 0 if the process has exited. */
export function pidIn(info: Record<string, string>): number {
  return JSON.parse(info['info'] ?? '{}').pid ?? 0;
}

/**
 * Returns the overlay upper directory of a container's root, which holds the files that the container wrote.
 */
export async function writtenFiles(pid: number): Promise<string | undefined> {
  const mounts = await readFile(`/proc/${pid}/mountinfo`, 'utf8').catch(() => '');
  return /^\S+ \S+ \S+ \S+ \/ .* - overlay .*upperdir=([^,\n]+)/m.exec(mounts)?.[1];
}

/**
 * Returns the ID of the container in which a process runs. This is the ID that the container engine assigned.
 * It is taken from the name of the process's cgroup.
 */
export async function engineIdOf(pid: number): Promise<string | undefined> {
  const groups = await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => '');
  return /\/([0-9a-f]{64})$/m.exec(groups)?.[1];
}
