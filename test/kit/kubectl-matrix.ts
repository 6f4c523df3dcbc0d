/**
 * A compatibility matrix of kubectl commands (rows) and kubectl versions (columns). Each cell runs its row
 * with one binary in that version's namespace, so rows must not interfere with each other.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { type KubectlServer, versionOf } from './kubectl.ts';
import type { RunOptions } from './shell.ts';

export interface Row {
  verb: string;
  /** The first kubectl minor version that supports the command. Defaults to all versions. */
  since?: number;
  act: (kubectl: Kubectl) => Promise<unknown>;
}

/**
 * The result of one cell: undefined if the version lacks the command, '' on success, or else the error
 * message.
 */
export type Cell = string | undefined;

export interface Matrix {
  versions: string[];
  cells: Map<string, Cell[]>;
}

/** Runs one kubectl binary in its own namespace. */
export class Kubectl {
  readonly #server: KubectlServer;
  readonly #binary: string;
  /** The version in a form that is valid in object names, such as `1-27`. */
  readonly version: string;
  readonly namespace: string;

  constructor(server: KubectlServer, binary: string, version: string) {
    this.#server = server;
    this.#binary = binary;
    this.version = version.replace('.', '-');
    this.namespace = `matrix-${this.version}`;
  }

  /**
   * Runs kubectl and returns its output. `command` is split at spaces, and `args` are passed unchanged.
   * Throws on a non-zero exit code.
   */
  async run(command: string, ...args: string[]): Promise<string> {
    return this.runWith({}, command, ...args);
  }

  async runWith(options: RunOptions, command: string, ...args: string[]): Promise<string> {
    const { exitCode, output } = await this.#start(options, command, args);
    if (exitCode !== 0) throw new Error(`${command} ended with ${exitCode}: ${output}`);
    return output;
  }

  /** Runs the command and asserts that its output matches `wanted`. */
  async says(wanted: RegExp, command: string, ...args: string[]): Promise<string> {
    return said(await this.run(command, ...args), wanted, command);
  }

  /** Asserts that the command exits with `code` (default 1) and that its output matches `wanted`. */
  async fails(wanted: RegExp, command: string, { code = 1 } = {}): Promise<string> {
    const { exitCode, output } = await this.#start({}, command, []);
    if (exitCode !== code) throw new Error(`${command} ended with ${exitCode}: ${output}`);
    return said(output, wanted, command);
  }

  /**
   * Runs a long-running command. Each step is a pattern that the next output line must match, or an action to
   * perform.
   */
  async watches(command: string, steps: readonly (RegExp | (() => Promise<unknown>))[]): Promise<void> {
    const lines = this.#server.lines(this.#binary, ...this.#words(command));
    try {
      for (const step of steps) {
        if (step instanceof RegExp) said(await lines.next(), step, command);
        else await step();
      }
    } finally {
      await lines.end();
    }
  }

  /** Creates objects for a row to work on, in its namespace. */
  async create(...objects: AnyObject[]): Promise<void> {
    for (const object of objects) await this.#server.create(object, this.namespace);
  }

  /** Writes files into a new directory and returns its path. */
  async directory(name: string, files: Record<string, object>): Promise<string> {
    const path = join(this.#server.directory, `${name}-${this.version}`);
    await mkdir(path, { recursive: true });
    for (const [file, content] of Object.entries(files))
      await writeFile(join(path, file), JSON.stringify(content));
    return path;
  }

  async file(name: string, content: object): Promise<string> {
    const path = await this.directory(name, { 'manifest.json': content });
    return join(path, 'manifest.json');
  }

  #start(options: RunOptions, command: string, args: readonly string[]) {
    return this.#server.runWith(options, this.#binary, ...this.#words(command), ...args);
  }

  #words(command: string): string[] {
    return ['--namespace', this.namespace, ...command.split(' ')];
  }
}

function said(output: string, wanted: RegExp, command: string): string {
  if (!wanted.test(output)) throw new Error(`${command} does not say ${wanted}: ${output}`);
  return output;
}

export interface MatrixOptions {
  server: KubectlServer;
  binaries: readonly string[];
  rows: readonly Row[];
  /** The number of cells that run concurrently. */
  inFlight: number;
}

/**
 * Runs all cells, version by version. The next version starts while the last cells of the previous one are
 * still running.
 */
export async function runMatrix({ server, binaries, rows, inFlight }: MatrixOptions): Promise<Matrix> {
  const versions = await Promise.all(binaries.map(versionOf));
  const cells = new Map<string, Cell[]>(rows.map(({ verb }) => [verb, []]));
  const waiting = binaries.flatMap((binary, column) => {
    const kubectl = new Kubectl(server, binary, versions[column]!);
    return rows.map((row) => ({ row, column, kubectl }));
  });
  for (const namespace of new Set(waiting.map(({ kubectl }) => kubectl.namespace)))
    await server.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } });
  const work = async (): Promise<void> => {
    for (let next = waiting.shift(); next; next = waiting.shift())
      cells.get(next.row.verb)![next.column] = await cellOf(next.row, next.kubectl);
  };
  await Promise.all(Array.from({ length: inFlight }, work));
  return { versions, cells };
}

async function cellOf({ act, since = 0 }: Row, kubectl: Kubectl): Promise<Cell> {
  if (Number(kubectl.version.split('-')[1]) < since) return undefined;
  try {
    await act(kubectl);
    return '';
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** Formats the matrix as a table, with ✓ for success, ✗ for failure and · for an unsupported command. */
export function formatMatrix({ versions, cells }: Matrix): string {
  const width = Math.max(...[...cells.keys()].map((verb) => verb.length));
  const line = (verb: string, marks: readonly string[]): string =>
    `${verb.padEnd(width)}  ${marks.map((mark) => mark.padEnd(5)).join('')}`.trimEnd();
  const rows = [...cells].map(([verb, marks]) =>
    line(
      verb,
      marks.map((cell) => (cell === undefined ? '·' : cell === '' ? '✓' : '✗')),
    ),
  );
  return [line('', versions), ...rows].join('\n');
}

const oldestPromised = 27;

/** Returns `verb with version: error` for every failed cell of a supported kubectl version. */
export function failedCells({ versions, cells }: Matrix): string[] {
  const isPromised = (version = ''): boolean => Number(version.split('.')[1]) >= oldestPromised;
  return [...cells].flatMap(([verb, marks]) =>
    marks.flatMap((cell, column) =>
      cell && isPromised(versions[column]) ? [`${verb} with ${versions[column]}: ${cell}`] : [],
    ),
  );
}
