/**
 * Locates and invokes the host's runc binary, or another OCI runtime with the same commands, and
 * detects its version.
 *
 * Invariant: runc's own log messages never appear in the output of a container or an exec command.
 */
import { access, constants } from 'node:fs/promises';
import { join } from 'node:path';
import { isGvisor, usesNetstack } from '../../../api/kinds/tasks/gvisor.ts';
import { type CommandOptions, type CommandOutcome, runCommand, tryCommand } from '../../command.ts';

/**
 * From this version on, runc reads the ID mappings from the user namespace that it joins. It warns if
 * config.json specifies the mappings too.
 */
const readsJoinedIds = [1, 1, 11];

export class Runc {
  readonly name: string;
  /** runc's state directory (`--root`). */
  readonly root: string;
  readonly isGvisor: boolean;
  readonly #networkFlags: string[];
  #path: Promise<string> | undefined;
  #version: Promise<string> | undefined;

  constructor(name: string, root: string, handler?: string) {
    this.isGvisor = isGvisor(handler);
    this.#networkFlags = this.isGvisor && !usesNetstack(handler) ? ['--network=host'] : [];
    this.name = name;
    this.root = root;
  }

  /**
   * The global flags for every runc command. With `--log` set, stderr contains only the error message,
   * without the timestamps and warnings that vary between versions.
   */
  get flags(): string[] {
    return [`--root=${this.root}`, '--log=/dev/null', ...this.#networkFlags];
  }

  call(args: readonly string[], options?: CommandOptions): Promise<CommandOutcome> {
    return tryCommand(this.name, [...this.flags, ...args], options);
  }

  /** Returns the absolute path of runc, which conmon requires. */
  path(): Promise<string> {
    this.#path ??= findTool(this.name);
    return this.#path;
  }

  /** Returns the runtime name and version, such as `runc://1.1.5`. */
  async version(): Promise<string> {
    this.#version ??= runCommand(this.name, ['--version']);
    const [, name = 'runc', version = 'unknown'] = /^(\w+) version ([^\s+]+)/.exec(await this.#version) ?? [];
    return `${name}://${version}`;
  }

  /**
   * Reports whether this runc version needs ID mappings in config.json when joining an existing user
   * namespace.
   */
  async wantsJoinedIds(): Promise<boolean> {
    const version = /^runc:\/\/(\d+)\.(\d+)\.(\d+)/
      .exec(await this.version())
      ?.slice(1)
      .map(Number);
    if (!version) return true;
    const differing = readsJoinedIds.findIndex((part, at) => part !== version[at]);
    return differing >= 0 && (version[differing] ?? 0) < (readsJoinedIds[differing] ?? 0);
  }
}

/** Returns the absolute path of a program, or its name if it is not installed. */
export async function findTool(name: string): Promise<string> {
  if (name.startsWith('/')) return name;
  for (const directory of ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin']) {
    const path = join(directory, name);
    if (await canExecute(path)) return path;
  }
  return name;
}

function canExecute(path: string): Promise<boolean> {
  return access(path, constants.X_OK).then(
    () => true,
    () => false,
  );
}
