/** Reads an image's runtime configuration and applies a container's overrides (command, args, user) to it. */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { readImageFile } from './image-files.ts';

/** The `config` part of an OCI image configuration. */
export interface ImageConfig {
  Entrypoint?: string[];
  Cmd?: string[];
  Env?: string[];
  WorkingDir?: string;
  /** The user to run as, in the form `name`, `name:group`, `uid` or `uid:gid`. */
  User?: string;
  /** The paths that the image declares as volumes, to be stored outside its root filesystem. */
  Volumes?: Record<string, object> | null;
  /** The signal that stops the container. Defaults to SIGTERM. */
  StopSignal?: string;
}

/**
 * Returns the command line by Kubernetes' rules: `command` replaces the image's Entrypoint and drops its Cmd;
 * `args` replaces its Cmd.
 */
export function commandLine(
  { command, args }: Pick<Container, 'command' | 'args'>,
  image: ImageConfig,
): string[] {
  const entrypoint = command ?? image.Entrypoint ?? [];
  const rest = args ?? (command ? [] : (image.Cmd ?? []));
  return [...entrypoint, ...rest];
}

export interface User {
  uid: number;
  gid: number;
}

/**
 * Resolves the UID and GID to run as. The GID defaults to the user's primary group in the image's
 * /etc/passwd. Returns undefined if the image names a user or group that its /etc/passwd or /etc/group does
 * not list.
 */
export function userOf(
  securityContext: { runAsUser?: number; runAsGroup?: number },
  image: ImageConfig,
  rootfs: string | undefined,
): User | undefined {
  const { runAsUser, runAsGroup } = securityContext;
  const [user = '', group = ''] = runAsUser === undefined ? (image.User ?? '').split(':') : [`${runAsUser}`];
  const passwd = table(rootfs, 'passwd');
  const account = passwd.find(([name, , uid]) => user === (isNumber(user) ? uid : name));
  const uid = user === '' ? 0 : isNumber(user) ? Number(user) : Number(account?.[2] ?? Number.NaN);
  const gid = groupIdOf(group === '' ? (account?.[3] ?? '0') : group, rootfs);
  return Number.isInteger(uid) && gid !== undefined ? { uid, gid: runAsGroup ?? gid } : undefined;
}

/** Resolves a group's name or number. Returns undefined if the image's /etc/group lacks the name. */
export function groupIdOf(group: string, rootfs: string | undefined): number | undefined {
  const gid = Number(isNumber(group) ? group : table(rootfs, 'group').find(([name]) => name === group)?.[2]);
  return Number.isInteger(gid) ? gid : undefined;
}

/** Returns the user's supplementary groups from the image's /etc/group. */
export function groupsOf({ uid }: User, rootfs: string): number[] {
  const names = table(rootfs, 'passwd')
    .filter(([, , id]) => id === `${uid}`)
    .map(([name]) => name ?? '');
  const groups = table(rootfs, 'group');
  return groups.flatMap(([, , gid = '', members = '']) =>
    isNumber(gid) && members.split(',').some((member) => names.includes(member)) ? [Number(gid)] : [],
  );
}

function isNumber(text: string): boolean {
  return /^\d+$/.test(text);
}

function table(rootfs: string | undefined, name: 'passwd' | 'group'): string[][] {
  if (rootfs === undefined) return [];
  const text = readImageFile(rootfs, `etc/${name}`) ?? '';
  return text.split('\n').map((line) => line.split(':'));
}
