/**
 * Simulates Node.js on macOS or Windows, for bundled code that gets its `process` and `require` from here.
 *
 * The machine has no programs and no Linux directories. On Windows, drive C: is a temporary directory, and paths,
 * file names, modes, constants and signals follow Node.js's documentation for Windows. Whatever such a machine could
 * not do fails, and is also recorded in `faults`, because the code under test may ignore the error.
 */
import childProcess from 'node:child_process';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import url from 'node:url';
import { scratchPath } from '../../kit/scratch-path.ts';

export type Platform = 'win32' | 'darwin';
type Call = (...args: unknown[]) => unknown;

const realRequire = createRequire(import.meta.url);
const pick = <T extends object>(from: T, pattern: RegExp): Partial<T> =>
  Object.fromEntries(Object.entries(from).filter(([name]) => pattern.test(name))) as Partial<T>;

export const windowsSignals = /^SIG(HUP|INT|ILL|ABRT|FPE|KILL|SEGV|TERM|BREAK|WINCH)$/;
const windowsConstants = /^(O_(APPEND|CREAT|EXCL|RDONLY|RDWR|TRUNC|WRONLY)|S_IF(MT|REG|DIR|CHR|LNK)|._OK)$/;
const invalidOnWindows = /[<>:"|?*]|[. ](\\|$)|\\(con|prn|aux|nul|com\d|lpt\d)(\.|\\|$)/i;
/** The functions of node:fs that take a path, without the suffix `Sync`. */
const takesPath =
  /^(access|appendFile|l?ch(mod|own)|copyFile|cp|create\w+Stream|exists|link|l?stat|statfs|mkdir|mkdtemp|open|opendir|readdir|readFile|readlink|realpath|rename|rm|rmdir|symlink|truncate|unlink|l?utimes|watch|writeFile)$/;

export class Machine {
  readonly platform: Platform;
  readonly isWindows: boolean;
  readonly faults: string[] = [];
  /** The command lines that were started. */
  readonly started: string[] = [];
  /** If set, programs may be started, and each prints this text. */
  programOutput: string | undefined;
  /** How many of the next renames fail, as they do on Windows while another program has the file open. */
  busyRenames = 0;
  readonly home: string;
  readonly project: string;
  readonly path: typeof path.posix;
  readonly #root = scratchPath('gantry-machine-');
  readonly #modules: Record<string, unknown>;

  constructor(platform: Platform) {
    this.platform = platform;
    this.isWindows = platform === 'win32';
    const rules = this.isWindows ? path.win32 : path.posix;
    this.home = this.isWindows ? 'C:\\Users\\Anna Lee' : `${this.#root}/Users/anna`;
    this.project = rules.join(this.home, 'project');
    const resolve = (...parts: string[]): string => rules.resolve(this.project, ...parts);
    this.path = { ...rules, resolve, relative: (from, to) => rules.relative(resolve(from), resolve(to)) };
    const temporary = rules.join(this.home, 'tmp');
    for (const each of [this.project, temporary]) fs.mkdirSync(this.realPath(each), { recursive: true });
    const promises = this.#files(fs.promises, true);
    const windows = this.isWindows;
    this.#modules = {
      path: this.path,
      fs: { ...this.#files(fs, false), promises },
      'fs/promises': promises,
      os: {
        ...os,
        platform: () => platform,
        homedir: () => this.home,
        tmpdir: () => temporary,
        userInfo: () => ({ username: 'anna', homedir: this.home, uid: windows ? -1 : 501 }),
        ...(windows && {
          EOL: '\r\n',
          devNull: '\\\\.\\nul',
          constants: { ...os.constants, signals: pick(os.constants.signals, windowsSignals) },
        }),
      },
      url: {
        ...url,
        fileURLToPath: (text: string) => url.fileURLToPath(text, { windows }),
        pathToFileURL: (text: string) => url.pathToFileURL(text, { windows }),
      },
      child_process: this.#programs(),
    };
  }

  require(name: string): unknown {
    return this.#modules[name.replace(/^node:/, '')] ?? realRequire(name);
  }

  /** Returns where the test finds a file of the machine. */
  realPath(name: string): string {
    const absolute = this.path.resolve(name);
    return this.isWindows
      ? path.join(this.#root, absolute.replaceAll('\\', '/').replace(/^c:/i, ''))
      : absolute;
  }

  write(files: Record<string, string | Buffer>, mode = 0o644): void {
    for (const [name, content] of Object.entries(files)) {
      fs.mkdirSync(path.dirname(this.realPath(name)), { recursive: true });
      fs.writeFileSync(this.realPath(name), content, { mode });
    }
  }

  read(name: string): string {
    return fs.readFileSync(this.realPath(name), 'utf8');
  }

  remove(): void {
    fs.rmSync(this.#root, { recursive: true });
  }

  fault(what: string, code = 'ENOENT'): Error {
    this.faults.push(what);
    return Object.assign(new Error(`${code}: ${what}`), { code });
  }

  #programs(): object {
    const refuse = (program: string): never => {
      throw this.fault(`started ${program}`);
    };
    const spawn = (program: string, args: string[], { stdio }: childProcess.SpawnOptions) => {
      if (this.programOutput === undefined) refuse(program);
      this.started.push([program, ...args].join(' '));
      return childProcess.spawn('/bin/echo', [this.programOutput ?? ''], { stdio });
    };
    const others = Object.keys(pick(childProcess, /^(exec|spawn|fork)/)).map((name) => [name, refuse]);
    return { ...childProcess, ...Object.fromEntries(others), spawn };
  }

  #files(module: object, isAsync: boolean): object {
    const files: Record<string, unknown> = { ...module };
    for (const [fullName, real] of Object.entries(files) as [string, Call][]) {
      const name = fullName.replace(/Sync$/, '');
      if (!takesPath.test(name) || typeof real !== 'function') continue;
      const call: Call = (...args) => {
        const result = real(...this.#arguments(name, args));
        return result instanceof Promise
          ? result.then((value) => this.#result(name, value))
          : this.#result(name, result);
      };
      files[fullName] = isAsync ? async (...args: unknown[]) => call(...args) : call;
    }
    return this.isWindows ? { ...files, constants: pick(fs.constants, windowsConstants) } : files;
  }

  #arguments(name: string, args: unknown[]): unknown[] {
    const pathCount = /^(rename|copyFile|cp|link)$/.test(name) ? 2 : 1;
    if (this.isWindows && /^(symlink|l?chown)$/.test(name)) throw this.fault(`called ${name}`, 'EPERM');
    if (this.isWindows && name === 'rename' && this.busyRenames-- > 0)
      throw Object.assign(new Error('EPERM: operation not permitted, rename'), { code: 'EPERM' });
    const real = args.map((arg, at) =>
      at < pathCount && typeof arg === 'string' ? this.#checked(arg) : arg,
    );
    // A directory is opened in order to sync it, which Windows does not allow.
    if (
      this.isWindows &&
      name === 'open' &&
      fs.statSync(String(real[0]), { throwIfNoEntry: false })?.isDirectory()
    )
      throw this.fault(`opened the directory ${args[0]}`, 'EPERM');
    return real;
  }

  #checked(name: string): string {
    const absolute = this.path.resolve(name);
    if (this.isWindows ? name.startsWith('/') : /^\/(proc|sys|run)\//.test(name))
      throw this.fault(`used the Linux path ${name}`);
    if (this.isWindows && (!/^c:/i.test(absolute) || invalidOnWindows.test(absolute.slice(2))))
      throw this.fault(`used the invalid path ${name}`, 'EINVAL');
    return this.realPath(name);
  }

  #result(name: string, result: unknown): unknown {
    if (!this.isWindows) return result;
    if (result instanceof fs.Stats) {
      const mode = (result.mode & fs.constants.S_IFMT) | (result.mode & 0o200 ? 0o666 : 0o444);
      return Object.assign(result, { mode, uid: 0, gid: 0 });
    }
    if (typeof result !== 'string' || !/^(realpath|readlink|mkdtemp|mkdir)$/.test(name)) return result;
    return result.replace(this.#root, 'C:').replaceAll('/', '\\');
  }
}
