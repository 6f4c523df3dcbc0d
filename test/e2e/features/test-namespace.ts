/**
 * A namespace in a cluster that the tests of several features share. Each feature has its own, so that their tests
 * can run at the same time.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { commandInProcess } from '../command-in-process.ts';
import type { CommandResult, LocalCluster } from '../local-cluster.ts';

/** Long enough for a busy machine that runs several clusters. */
const timeoutSeconds = 180;

export const waitFlags = ['--wait', `--timeout=${timeoutSeconds}s`];

/** Returns a manifest. `fields` can also replace `metadata`. */
export function manifest(apiVersion: string, kind: string, name: string, fields: object = {}): object {
  return { apiVersion, kind, metadata: { name }, ...fields };
}

/** Returns a task template that runs a shell script in the image that every local cluster has. */
export function scriptTemplate(script: string, container: object = {}): { spec: object } {
  const main = { name: 'main', image: 'busybox', imagePullPolicy: 'Never', command: ['sh', '-euc', script] };
  return { spec: { terminationGracePeriodSeconds: 1, containers: [{ ...main, ...container }] } };
}

export class TestNamespace {
  readonly name: string;
  readonly #cluster: LocalCluster;
  #files = 0;

  constructor(cluster: LocalCluster, name: string) {
    this.#cluster = cluster;
    this.name = name;
  }

  static async create(cluster: LocalCluster, name: string, labels: object = {}): Promise<TestNamespace> {
    const namespace = new TestNamespace(cluster, name);
    await namespace.apply(manifest('v1', 'Namespace', name, { metadata: { name, labels } }));
    return namespace;
  }

  /** Runs the CLI in the test's process, which saves CPU time, and returns the result regardless of the exit code. */
  gantry(...args: string[]): Promise<CommandResult> {
    const timeoutMs = (timeoutSeconds + 60) * 1000;
    return commandInProcess([...args, '-n', this.name], { env: this.#cluster.environment, timeoutMs });
  }

  /** Runs the CLI and returns its standard output. Rejects with its full output if it fails. */
  async output(...args: string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await this.gantry(...args);
    if (exitCode !== 0)
      throw new Error(`gantry ${args.join(' ')} ended with ${exitCode}\n${stdout}\n${stderr}`);
    return stdout;
  }

  async get<T>(...args: string[]): Promise<T> {
    return JSON.parse(await this.output('get', ...args, '-o', 'json')) as T;
  }

  async list<T>(...args: string[]): Promise<T[]> {
    return (await this.get<{ items: T[] }>(...args)).items;
  }

  /** Writes the manifests to a new file, and returns its path. */
  file(...items: object[]): string {
    const path = join(this.#cluster.directory, '..', `${this.name}-${this.#files++}.json`);
    writeFileSync(path, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    return path;
  }

  apply(...items: object[]): Promise<string> {
    return this.output('apply', '-f', this.file(...items));
  }

  /** Applies the manifests, and waits until their Gantry Jobs are ready or complete. */
  deploy(...items: object[]): Promise<string> {
    return this.output('apply', '-f', this.file(...items), ...waitFlags);
  }

  /** Waits for a state in the syntax of `gantry wait --for`. A failure includes what `gantry why` says. */
  async waitFor(object: string, state: string): Promise<void> {
    const flags = [`--for=${state}`, `--timeout=${timeoutSeconds}s`];
    const { exitCode, stderr } = await this.gantry('wait', object, ...flags);
    if (exitCode !== 0) throw new Error(`${stderr}\n${(await this.gantry('why', object)).stdout}`);
  }
}
