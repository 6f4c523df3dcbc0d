/**
 * Lets builders create user namespaces on Ubuntu, where a process without CAP_SYS_ADMIN needs an AppArmor profile for
 * that (design 0128). The profile exists only in the kernel.
 *
 * Invariant: the profile names no program, so running runc or buildah does not give it to other processes.
 */
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { sha256Hex } from '../../lib/sha256.ts';
import { type CommandOutcome, tryCommand } from '../command.ts';

export const appArmorAdvice = "run 'apt-get install apparmor' on the node";

export interface AppArmorHost {
  /** The file of the sysctl that restricts user namespaces. */
  settingFile: string;
  runParser(args: readonly string[], input: string): Promise<CommandOutcome>;
}

const thisHost: AppArmorHost = {
  settingFile: '/proc/sys/kernel/apparmor_restrict_unprivileged_userns',
  runParser: (args, input) => tryCommand('apparmor_parser', args, { input }),
};

export async function restrictsUserNamespaces({ settingFile }: AppArmorHost = thisHost): Promise<boolean> {
  return (await readFile(settingFile, 'utf8').catch(() => '')).trim() === '1';
}

/** Each node of a machine has its own profile, so that the removal of one node disturbs no build of another. */
export class BuilderProfile {
  readonly #name: string;
  readonly #host: AppArmorHost;

  constructor(runDirectory: string, host: AppArmorHost = thisHost) {
    this.#name = `gantry-builder-${sha256Hex(resolve(runDirectory)).slice(0, 8)}`;
    this.#host = host;
  }

  /**
   * Loads the profile if the machine needs it, and returns the words that run a command under it. Throws if the parser
   * fails. runc could apply the profile too, but only from inside the user namespace, where the kernel can keep the
   * restriction (kernel.apparmor_restrict_unprivileged_unconfined).
   */
  async load(): Promise<string[]> {
    if (!(await restrictsUserNamespaces(this.#host))) return [];
    const problem = await this.#parse('--replace');
    if (problem === undefined) return ['aa-exec', '-p', this.#name, '--'];
    throw new Error(`cannot load the AppArmor profile that builds need: ${problem}; ${appArmorAdvice}`);
  }

  /** Compiles the profile without loading it, and returns the parser's error. */
  check(): Promise<string | undefined> {
    return this.#parse('--skip-kernel-load');
  }

  /** Ignores a failure, because a node that has run no build has no profile. */
  async remove(): Promise<void> {
    if (await restrictsUserNamespaces(this.#host)) await this.#parse('--remove');
  }

  async #parse(action: string): Promise<string | undefined> {
    const text = `abi <abi/4.0>,\nprofile ${this.#name} flags=(unconfined) {\n  userns,\n}\n`;
    const { exitCode, stderr } = await this.#host.runParser([action, '--skip-cache'], text);
    return exitCode === 0 ? undefined : stderr.trim();
  }
}
