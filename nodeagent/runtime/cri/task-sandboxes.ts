/**
 * Manages one CRI pod sandbox per task. The sandbox is created with the task's first container, and removed
 * with the task's last container.
 *
 * Invariant: no container is added to a sandbox while the agent is deciding whether to remove that sandbox.
 */

import { KeyedQueue } from '../../../lib/keyed-queue.ts';
import type { ContainerSpec } from '../runtime.ts';
import { containerGroup, labels, sandboxConfig, taskOf } from './cri-config.ts';
import { type ContainerConfig, type ListedContainer, sandboxReady } from './cri-messages.ts';
import type { Engine } from './engine.ts';

export class TaskSandboxes {
  readonly #engine: Engine;
  /** Runs one operation at a time on each task's pod sandbox. */
  readonly #operations = new KeyedQueue();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Creates a container in its task's sandbox, creating the sandbox first if needed. */
  create(spec: ContainerSpec, config: ContainerConfig): Promise<void> {
    return this.#operations.run(taskOf(spec), () => this.#createInside(spec, config));
  }

  /**
   * Removes the pod sandbox of a container that was just deleted, unless the sandbox has other containers.
   * `cid` is Gantry's ID for the deleted container. `containers` lists the CRI containers that were labeled
   * with that ID before the deletion, and tells which sandbox they were in.
   *
   * The list is empty if the sandbox was created but the container never was. The sandbox is then found by
   * its own label, which also holds `cid`.
   */
  async removeEmpty(cid: string, containers: readonly ListedContainer[]): Promise<void> {
    for (const { id, labels: its } of await this.#engine.sandboxes()) {
      const isOfIt = its[labels.cid] === cid || containers.some(({ podSandboxId }) => podSandboxId === id);
      if (isOfIt) await this.#operations.run(its[labels.task] ?? '', () => this.#removeIfEmpty(id));
    }
  }

  async #createInside(spec: ContainerSpec, config: ContainerConfig): Promise<void> {
    const engine = this.#engine;
    const known = await engine.sandboxes({ [labels.task]: taskOf(spec) });
    const ready = known.find(({ state }) => state === sandboxReady);
    const sandbox = sandboxConfig(spec, engine);
    const podSandboxId = ready?.id ?? (await engine.call('RunPodSandbox', { config: sandbox })).podSandboxId;
    // Override the cgroup parent, so that each container gets its own cgroup below the task's cgroup.
    const linux = { ...sandbox.linux, cgroupParent: containerGroup(spec) };
    await engine.call('CreateContainer', { podSandboxId, config, sandboxConfig: { ...sandbox, linux } });
  }

  async #removeIfEmpty(podSandboxId: string): Promise<void> {
    const containers = await this.#engine.containers();
    if (containers.some((container) => container.podSandboxId === podSandboxId)) return;
    await this.#engine.call('StopPodSandbox', { podSandboxId });
    await this.#engine.call('RemovePodSandbox', { podSandboxId });
  }
}
