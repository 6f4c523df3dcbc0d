/**
 * Creates a node's cgroup and its parents with cgcreate from cgroup-tools, which supports both cgroup v1 and
 * v2.
 */
import { runCommand } from '../command.ts';

export type CreateGroup = (controllers: readonly string[], path: string) => Promise<void>;

export const createGroup: CreateGroup = async (controllers, path) => {
  await runCommand('cgcreate', ['-g', `${controllers.join(',')}:${path}`]);
};
