/**
 * Runs bundles of the CLI and of the SDK on a simulated machine. A bundle's modules are evaluated once for each
 * machine, and only the statements of cli/main.ts run for each command, which is much faster than a real process.
 */
import { EventEmitter } from 'node:events';
import { cpSync, readFileSync } from 'node:fs';
import { PassThrough, Readable } from 'node:stream';
import { runInThisContext } from 'node:vm';
import { build, type Plugin } from 'esbuild';
import { catalogDirectory } from '../../../lib/catalog-directory.ts';
import { root } from '../../structure/source-tree.ts';
import type { CommandResult } from '../command-line.ts';
import { type Machine, windowsSignals } from './machine.ts';

export type Bundle = (globals: Record<string, unknown>) => void;

export interface CommandOptions {
  env?: Record<string, string>;
  stdin?: string;
  /** The file descriptor that standard input claims to be. */
  stdinFd?: number;
  /** Called with each piece of output. `interrupt` presses Ctrl-C. */
  onOutput?: (text: string, interrupt: () => void) => void;
}

/** The members of the real `process` that the simulated one shares. Add only what Node.js has on every system. */
const portableMembers =
  /^(versions?|features|arch|pid|hrtime|nextTick|uptime|\w+Usage|\w+Memory|emitWarning)$/;

/** Turns what follows the imports of cli/main.ts into an exported function of `process`. */
const repeatableMain: Plugin = {
  name: 'repeatable-main',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\/cli\/main\.ts$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replace(
        /^(.*\nimport [^;]*;)(.*)$/s,
        '$1 export function main(process) {$2}',
      ),
      loader: 'ts',
    })),
};

export async function bundle(entry: string): Promise<Bundle> {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: [entry],
    bundle: true,
    platform: 'node',
    format: 'cjs',
    target: 'node26',
    mainFields: ['module', 'main'],
    alias: { rxjs: './node_modules/rxjs/dist/esm/index.js' },
    define: { 'import.meta': 'importMeta' },
    supported: { 'dynamic-import': false },
    external: ['classic-level', 'esbuild', 'etcd3', '@grpc/*', '@fastify/*-compiler'],
    plugins: [repeatableMain],
    write: false,
    logLevel: 'error',
  });
  const code = `({ process, require, module, importMeta }) => (function () { ${outputFiles[0]?.text}\n})()`;
  return runInThisContext(code, { filename: entry });
}

/** A bundle that is loaded on a machine. It runs one command at a time. */
export class Program<Exports = { main(process: object): void }> {
  readonly exports: Exports;
  readonly #machine: Machine;
  readonly #process = new EventEmitter();

  constructor(evaluate: Bundle, machine: Machine) {
    this.#machine = machine;
    const own = Object.assign(this.#process, {
      ...Object.fromEntries(Object.entries(process).filter(([name]) => portableMembers.test(name))),
      ...(machine.isWindows ? {} : { getuid: () => 501, geteuid: () => 501, getgid: () => 20 }),
      platform: machine.platform,
      execPath: machine.path.join(machine.home, 'node'),
      execArgv: [],
      argv: [],
      env: this.#environment(),
      cwd: () => machine.project,
      kill: (pid: number, signal: string) => {
        throw machine.fault(`sent ${signal} to ${pid}`, 'ESRCH');
      },
    });
    own.on('newListener', (name) => {
      if (machine.isWindows && /^SIG/.test(name) && !windowsSignals.test(name))
        machine.fault(`listened for ${name}`);
    });
    const module = { exports: {} };
    const file = machine.path.join(machine.home, 'npm/gantry/dist/programs/gantry.js');
    cpSync(catalogDirectory, machine.realPath(machine.path.join(file, '../../catalog')), { recursive: true });
    evaluate({
      process: own,
      require: (name: string) => (/^(node:)?process$/.test(name) ? own : machine.require(name)),
      module,
      importMeta: { url: encodeURI(`file://${machine.isWindows ? `/${file.replaceAll('\\', '/')}` : file}`) },
    });
    this.exports = module.exports as Exports;
  }

  run(
    this: Program,
    words: readonly string[],
    { env, stdin, stdinFd, onOutput }: CommandOptions,
  ): Promise<CommandResult> {
    const printed = { out: '', err: '' };
    const output = (name: 'out' | 'err'): PassThrough =>
      new PassThrough().on('data', (chunk: Buffer) => {
        printed[name] += chunk;
        onOutput?.(String(chunk), () => this.#process.emit('SIGINT'));
      });
    return new Promise((resolve) => {
      const own = Object.assign(this.#process.removeAllListeners('SIGINT').removeAllListeners('SIGTERM'), {
        argv: ['node', 'gantry', ...words],
        env: this.#environment(env),
        stdin: Object.assign(Readable.from(stdin === undefined ? [] : [Buffer.from(stdin)]), { fd: stdinFd }),
        stdout: output('out'),
        stderr: output('err'),
      });
      // Each run has its own `exit`, so that the timer of an interrupted command cannot end the next one.
      this.exports.main(
        Object.assign(Object.create(own), { exit: (code: number) => resolve({ ...printed, code }) }),
      );
    });
  }

  #environment(more?: Record<string, string>): Record<string, string> {
    const { isWindows, home } = this.#machine;
    return { PATH: '', [isWindows ? 'USERPROFILE' : 'HOME']: home, ...more };
  }
}
