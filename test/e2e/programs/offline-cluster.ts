/**
 * A local cluster for third-party programs. It refuses to start outside an isolated network
 * (test/kit/isolated-network.ts), so that no telemetry, update check or metadata query can leave the machine.
 */

import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { untrackCluster } from '../../kit/cluster-evidence.ts';
import { eventually } from '../../kit/eventually.ts';
import { isIsolated } from '../../kit/isolated-network.ts';
import { builtCommand } from '../built-command.ts';
import { LocalCluster, newestKubectl, startTimeout } from '../local-cluster.ts';
import { powerOffNode } from '../power-off.ts';
import { type ImageContent, writeImage } from './image.ts';

interface RunOptions {
  input?: string;
  cwd?: string;
  timeout?: number;
  cancelSignal?: AbortSignal;
  env?: Record<string, string>;
}

export class OfflineCluster {
  readonly #local: LocalCluster;

  constructor(name: string) {
    this.#local = new LocalCluster(name);
  }

  async create(flags: string[]): Promise<void> {
    assert(isIsolated, 'third-party programs run only in an isolated network, which needs root');
    await this.run(builtCommand('up', '--name', this.#local.name, ...startTimeout(flags), ...flags));
    assert.equal(await this.run(['ip', 'route', 'show', 'default']), '');
  }

  async remove(): Promise<void> {
    await untrackCluster(this.#local);
    try {
      await this.gantry('down', '--name', this.#local.name, '--delete-volumes');
    } finally {
      rmSync(this.home, { recursive: true, force: true });
    }
    assert.deepEqual(this.#local.traces(), []);
  }

  /** Disconnects a node before it kills its processes, so that their peers get no notice. */
  async loseNode(node: string): Promise<void> {
    const { pid } = this.#local.parts.parts[`node-${node}`]!;
    await execa('nsenter', [`--net=/proc/${pid}/ns/net`, 'ip', 'link', 'set', 'eth0', 'down']);
    await powerOffNode(this.#local, node);
  }

  /** The home directory of the programs, which is removed with the cluster. */
  get home(): string {
    return this.#local.environment['HOME']!;
  }

  /** Starts a program with the kubeconfig that `gantry up` wrote. It gets no other variable of the test but PATH. */
  start([program, ...args]: readonly string[], { env, ...options }: RunOptions = {}) {
    return execa(program!, args, {
      timeout: 280_000,
      ...options,
      extendEnv: false,
      env: { PATH: process.env['PATH'] ?? '', ...this.#local.environment, ...env },
    });
  }

  /** Returns the standard output of a program. Rejects with its full output if it fails. */
  async run(command: readonly string[], options?: RunOptions): Promise<string> {
    return (await this.start(command, options)).stdout;
  }

  async gantry(...args: string[]): Promise<string> {
    return (await this.#local.succeed(...args)).stdout;
  }

  kubectl(...args: string[]): Promise<string> {
    return this.run([newestKubectl(), ...args]);
  }

  /** Waits until a JSONPath of `kubectl get` has a value, and returns the value. */
  field(path: string, ...args: string[]): Promise<string> {
    const read = async () => (await this.kubectl('get', ...args, '-o', `jsonpath={${path}}`)) || undefined;
    return eventually(`${args.join(' ')} has ${path}`, read);
  }

  /** Returns the body of a response, whatever its status. */
  curl(url: string, ...flags: string[]): Promise<string> {
    return this.run(['curl', '-sS', '--max-time', '10', ...flags, url]);
  }

  /** Builds an image from programs of this machine, and loads it onto the nodes. */
  async loadImage(name: string, content: ImageContent): Promise<void> {
    const archive = join(this.home, 'image.tar');
    await writeImage(archive, name, content);
    await this.run(builtCommand('image', 'load', archive), { timeout: 900_000 });
    rmSync(archive);
  }

  /** A program reports what it dislikes about the cluster only in its own log. */
  async printPods(): Promise<void> {
    const script = `kubectl get pods -A -o wide; kubectl get events -A --field-selector type=Warning
kubectl get pods -A --no-headers | while read -r namespace name rest; do
  echo "--- $name"; kubectl logs -n "$namespace" "$name" --all-containers --tail=40 2>&1 || true
done`;
    console.error(await this.run(['sh', '-c', script]));
  }
}
