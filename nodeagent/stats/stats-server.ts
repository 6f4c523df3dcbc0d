/** Serves the agent's usage endpoints, taking a new sample first if the last one is stale. */
import { availableParallelism, totalmem } from 'node:os';
import { containerMetrics } from './container-metrics.ts';
import { fileSystemUsage, maxProcesses } from './machine-usage.ts';
import { resourceMetrics } from './resource-metrics.ts';
import { summary } from './summary.ts';
import type { UsageSampler } from './usage-sampler.ts';

export class StatsServer {
  readonly #nodeName: string;
  readonly #usage: UsageSampler;
  readonly #rootDirectory: string;

  constructor(nodeName: string, usage: UsageSampler, rootDirectory: string) {
    this.#nodeName = nodeName;
    this.#usage = usage;
    this.#rootDirectory = rootDirectory;
  }

  async summary(): Promise<object> {
    await this.#usage.refresh();
    return summary({
      nodeName: this.#nodeName,
      node: this.#usage.node(),
      tasks: this.#usage.tasks(),
      fileSystem: await fileSystemUsage(this.#rootDirectory),
      maxProcesses: await maxProcesses(),
    });
  }

  async containerMetrics(): Promise<string> {
    await this.#usage.refresh();
    const machine = { cores: availableParallelism(), memoryBytes: totalmem() };
    return containerMetrics(machine, this.#usage.node(), this.#usage.tasks());
  }

  async resourceMetrics(): Promise<string> {
    await this.#usage.refresh();
    return resourceMetrics(this.#usage.node(), this.#usage.tasks());
  }
}
