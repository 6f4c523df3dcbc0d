/** Reads what a service mounts: `volumes`, `tmpfs`, `secrets` and `configs`. */

import { isAbsolute, posix } from 'node:path';
import { isWindows } from '../../../lib/platform.ts';
import { readStorage, type Storage } from './definitions.ts';
import type { Value, Warn } from './value.ts';

export interface Mount {
  at: Value;
  type: 'volume' | 'bind' | 'tmpfs' | 'image';
  /** The name of the volume or image, or an absolute path. Empty for tmpfs and an anonymous volume. */
  source: string;
  target: string;
  readOnly: boolean;
  /** For a bind mount, whether the source was written as an absolute Linux path. */
  isAbsolute?: boolean;
  /**
   * For a bind mount, whether a missing source becomes a directory. The short syntax leaves this undefined, and the
   * long syntax without a `bind` section gives `unset`.
   */
  createsSource?: 'always' | 'never' | 'unset' | undefined;
  propagation?: 'HostToContainer' | 'Bidirectional' | undefined;
  /** For a bind mount, the settings of the claim that may take its place. */
  storage?: Storage | undefined;
  noExec?: boolean;
  /** For a bind mount that was written as a named volume, the name of that volume. */
  volumeName?: string;
  noCopy?: boolean | undefined;
  subPath?: string | undefined;
  sizeBytes?: number | undefined;
}

/** A secret or config in a container. */
export interface FileMount {
  at: Value;
  source: string;
  target: string;
  mode: number | undefined;
}

/** Keeps only the last of several mounts at the same path. */
export function uniqueTargets<T extends { target: string }>(mounts: readonly T[]): T[] {
  return [...new Map(mounts.map((mount) => [mount.target, mount])).values()];
}

export function isBelow({ target }: Mount, parent: Mount): boolean {
  return target.startsWith(`${parent.target}/`);
}

export function readVolume(at: Value, warn: Warn): Mount {
  const mount = at.isText ? shortVolume(at, warn) : longVolume(at, warn);
  if (mount.type !== 'bind') return mount;
  const isLinuxPath = mount.source.startsWith('/');
  return {
    ...mount,
    source: isLinuxPath ? posix.resolve(mount.source) : at.with(mount.source).path(),
    isAbsolute: isLinuxPath,
  };
}

/** The options accepted without a warning. SELinux labels and Docker Desktop's cache modes have no effect in Gantry. */
const volumeOptions = ['ro', 'rw', 'nocopy', 'z', 'Z', 'cached', 'delegated', 'consistent'];

const propagations = new Map<string, Mount['propagation']>([
  ['private', undefined],
  ['rprivate', undefined],
  ['slave', 'HostToContainer'],
  ['rslave', 'HostToContainer'],
  ['shared', 'Bidirectional'],
  ['rshared', 'Bidirectional'],
]);

/** Leaves `C:\data:/data` its drive letter. In `c:/data` and `c:/data:ro`, the letter is the name of a volume. */
const colonUnlessOfDrive = /(?<!^[a-z]):|:(?![\\/][^:]*:\/)/i;

function shortVolume(at: Value, warn: Warn): Mount {
  const parts = at.text().split(isWindows ? colonUnlessOfDrive : ':');
  if (parts.length > 3 || parts.includes(''))
    throw at.error(`expected SOURCE:TARGET or SOURCE:TARGET:ro, got ${JSON.stringify(at.text())}`);
  const [source = '', target = '', mode] = parts.length === 1 ? ['', ...parts] : parts;
  const options = mode?.split(',') ?? [];
  for (const option of options)
    if (!volumeOptions.includes(option) && !propagations.has(option))
      warn(at, `the option "${option}" is not supported, and has no effect`);
  return {
    at,
    type: /^[./~]/.test(source) || isAbsolute(source) ? 'bind' : 'volume',
    source,
    target: targetOf(at, target),
    readOnly: options.includes('ro'),
    noCopy: options.includes('nocopy'),
    propagation: options.map((option) => propagations.get(option)).find(Boolean),
  };
}

function longVolume(at: Value, warn: Warn): Mount {
  const types = ['volume', 'bind', 'tmpfs', 'image'] as const;
  const fields = at.fields(['type', 'source', 'target', 'read_only', 'consistency', 'x-gantry', ...types]);
  if (!fields.type || !fields.target) throw at.error('type and target are required');
  const type = fields.type.oneOf(types);
  const source = fields.source?.text() ?? '';
  if (!source && (type === 'bind' || type === 'image')) throw at.error('source is missing');
  const bind = fields.bind?.fields(['create_host_path', 'propagation', 'selinux'], {
    keys: 'recursive',
    warn,
  });
  if (fields['x-gantry'] && type !== 'bind')
    throw fields['x-gantry'].error(
      "applies only to a bind mount; for a named volume, set it in the volume's definition",
    );
  const volume = fields.volume?.fields(['nocopy', 'subpath'], { keys: 'labels', warn });
  return {
    at,
    type,
    source,
    target: targetOf(fields.target, fields.target.text()),
    readOnly: fields.read_only?.flag() ?? false,
    createsSource: !bind ? 'unset' : (bind.create_host_path?.flag() ?? true) ? 'always' : 'never',
    propagation: bind?.propagation && propagations.get(bind.propagation.oneOf([...propagations.keys()])),
    storage: fields['x-gantry'] && readStorage(fields['x-gantry']),
    noCopy: volume?.nocopy?.flag(),
    subPath: (volume ?? fields.image?.fields(['subpath']))?.subpath?.text(),
    sizeBytes: fields.tmpfs?.fields(['size'], { keys: 'mode', warn }).size?.bytes(),
  };
}

export function readTmpfs(at: Value, warn: Warn): Mount {
  const [target = '', options] = at.text().split(':');
  const mount: Mount = { at, type: 'tmpfs', source: '', target: targetOf(at, target), readOnly: false };
  for (const option of options?.split(',') ?? [])
    if (option.startsWith('size=')) mount.sizeBytes = at.with(option.slice('size='.length)).bytes();
    else if (option === 'noexec' || option === 'exec') mount.noExec = option === 'noexec';
    else if (option === 'ro') mount.readOnly = true;
    else if (!['rw', 'nosuid', 'nodev'].includes(option))
      warn(at, `the option "${option}" is not supported, and has no effect`);
  return mount;
}

function targetOf(at: Value, path: string): string {
  if (!path.startsWith('/'))
    throw at.error(`the path in the container must be absolute, got ${JSON.stringify(path)}`);
  return posix.resolve(path);
}

/** Reads a service's `secrets` or `configs`. A relative target is resolved against `directory`. */
export function readFileMounts(list: Value | undefined, directory: string, warn: Warn): FileMount[] {
  const mounts = (list?.list() ?? []).map((at): FileMount => {
    const fields = at.isText
      ? { source: at }
      : at.fields(['source', 'target', 'mode'], { keys: 'uid gid', warn });
    if (!fields.source) throw at.error('source is missing');
    const source = fields.source.text();
    const target = posix.resolve(directory, fields.target?.text() ?? source);
    return { at, source, target, mode: fields.mode && modeOf(fields.mode) };
  });
  return uniqueTargets(mounts);
}

function modeOf(value: Value): number {
  const [, digits] = /^(?:0o?)?([0-7]{3})$/.exec(value.text()) ?? [];
  if (digits === undefined) throw value.error(`expected an octal mode such as 0440, got ${value.text()}`);
  return Number.parseInt(digits, 8);
}
