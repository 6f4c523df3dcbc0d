/**
 * Creates, resizes, measures and deletes CephFS subvolumes. It does not use `ceph fs subvolume`, because that command
 * belongs to a module of Ceph's manager, and Debian 13's manager cannot load any module.
 */
import { fileSystem } from '../ceph-config.ts';
import { runProgram } from './ceph.ts';
import { subvolumeScript } from './subvolume-script.ts';

/** Every operation can be repeated after an interruption. */
export interface Subvolumes {
  /** Resolves with the path of the directory that tasks mount. */
  create(name: string, bytes: number): Promise<string>;
  resize(name: string, bytes: number): Promise<void>;
  usedBytes(name: string): Promise<number>;
  /** Deletes files for some seconds. Resolves with false if files remain, and the caller must then call it again. */
  remove(name: string): Promise<boolean>;
}

/** The RADOS namespace that holds the contents of the subvolume's files. */
export const radosNamespaceOf = (name: string): string => `fsvolumens_${name}`;

/** Ceph's binding is installed for the system's Python, which may not be the first on the PATH. */
const python = '/usr/bin/python3';
const removalSeconds = 5;

async function run<T>(verb: string, name: string, ...values: (string | number)[]): Promise<T> {
  const args = ['-I', '-c', subvolumeScript, fileSystem, verb, name, ...values.map(String)];
  return JSON.parse(await runProgram(python, args, `subvolume ${name}: ${verb}`));
}

export const cephSubvolumes: Subvolumes = {
  create: (name, bytes) => run('create', name, bytes, radosNamespaceOf(name)),
  resize: (name, bytes) => run('resize', name, bytes),
  usedBytes: (name) => run('usage', name),
  remove: (name) => run('remove', name, removalSeconds),
};
