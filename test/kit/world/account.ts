/** Runs commands as one user of a machine, in that user's home directory and with none of the test's variables. */
import { execa } from 'execa';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import type { CommandResult } from '../../e2e/local-cluster.ts';

interface RunOptions {
  input?: string;
  timeoutMs?: number;
}

export class Account {
  /** The environment of later commands. Tests may change it. */
  readonly variables: { HOME: string; [name: string]: string };
  readonly #login: readonly string[];

  constructor(login: readonly string[], variables: Account['variables']) {
    this.#login = login;
    this.variables = { LANG: 'C.UTF-8', ...variables };
  }

  /** The words before a command that run it as this user. */
  get enter(): string[] {
    const variables = Object.entries(this.variables).map(([name, value]) => `${name}=${value}`);
    return [...this.#login, 'env', '-i', '-C', this.variables.HOME, ...variables];
  }

  /** Runs a script with `sh -e`, and returns the result regardless of the exit code, which is 124 after a timeout. */
  async try(script: string, { input = '', timeoutMs = 280_000 }: RunOptions = {}): Promise<CommandResult> {
    // nsenter passes no signal on, so the timeout must act inside the machine.
    const [file = '', ...args] = [
      ...this.enter,
      'timeout',
      '-k5',
      `${timeoutMs / 1000}`,
      'sh',
      '-ec',
      script,
    ];
    const { exitCode = 1, stdout, stderr } = await execa(file, args, { input, reject: false });
    return { exitCode, stdout, stderr };
  }

  /** Returns the standard output of a script. Rejects with its full output if it fails. */
  async sh(script: string, options?: RunOptions): Promise<string> {
    const { exitCode, stdout, stderr } = await this.try(script, options);
    if (exitCode !== 0) throw new Error(`${script} ended with ${exitCode}\n${stdout}\n${stderr}`);
    return stdout;
  }

  /** Starts a script that may run until the machine is powered off. Its output goes to ~/background.log. */
  async background(script: string): Promise<void> {
    await this.sh(`setsid --fork sh -ec ${shellQuoted(script)} </dev/null >>background.log 2>&1`);
  }

  /** Writes files and creates their directories. An object becomes JSON. */
  async write(files: Record<string, string | object>): Promise<void> {
    for (const [path, content] of Object.entries(files)) {
      const input = typeof content === 'string' ? content : JSON.stringify(content);
      await this.sh(`file=${shellQuoted(path)}; mkdir -p "$(dirname "$file")"; cat >"$file"`, { input });
    }
  }
}
