/**
 * A long-lived shell that runs programs one at a time. Forking a test process that hosts a server takes 25
 * ms, during which the server is blocked. Forking a shell takes 1 ms.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import type { Readable, Writable } from 'node:stream';

export interface Run {
  exitCode: number;
  /** Standard output and standard error together. */
  output: string;
}

export interface RunOptions {
  /** Standard input. */
  input?: string;
  env?: Record<string, string>;
}

export class Shell {
  readonly #process: ChildProcessByStdio<Writable, Readable, null>;
  /** A delimiter that is printed after each program's output, followed by its exit code. */
  readonly #mark = `\n${randomUUID()} `;

  /** `wrapper` is a command that runs the shell, such as `nsenter` with its flags. */
  constructor(wrapper: readonly string[] = []) {
    const [program = '', ...args] = [...wrapper, 'sh'];
    this.#process = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#process.stdout.setEncoding('utf8');
  }

  run(words: readonly string[], { input, env = {} }: RunOptions = {}): Promise<Run> {
    const { stdin, stdout } = this.#process;
    const variables = Object.entries(env).map(([name, value]) => `${name}=${quoted(value)}`);
    const command = `${[...variables, ...words.map(quoted)].join(' ')} 2>&1`;
    const fed = input === undefined ? `${command} </dev/null` : `printf %s ${quoted(input)} | ${command}`;
    stdin.write(`${fed}; printf '${this.#mark}%s\n' $?\n`);
    return new Promise((resolve) => {
      let output = '';
      const read = (chunk: string): void => {
        output += chunk;
        const end = output.indexOf(this.#mark, output.length - chunk.length - this.#mark.length);
        if (end < 0 || !output.endsWith('\n')) return;
        stdout.off('data', read);
        const exitCode = Number(output.slice(end + this.#mark.length));
        resolve({ exitCode, output: output.slice(0, end) });
      };
      stdout.on('data', read);
    });
  }

  end(): void {
    this.#process.stdin.end();
  }
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`;
}
