/**
 * Gives one agent access to a CRI container engine. The engine may have other clients, so the agent sees only
 * the containers and sandboxes that carry its own label. If no engine endpoint is configured, the agent runs
 * its own containerd.
 *
 * Invariant: if the agent's own containerd has died, it is restarted before the next call to the engine.
 */
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Clock } from '../../../lib/clock.ts';
import { Containerd } from './containerd.ts';
import { type CallOptions, CriClient } from './cri-client.ts';
import { labels } from './cri-config.ts';
import type { CriCalls, CriMethod, ListedContainer, ListedSandbox } from './cri-messages.ts';

export interface EngineOptions {
  rootDirectory: string;
  runDirectory: string;
  /**
   * The socket of a container engine that is already running, such as
   * `unix:///run/containerd/containerd.sock`. If undefined, the agent runs its own containerd.
   */
  endpoint: string | undefined;
  clock: Clock;
}

export class Engine {
  readonly endpoint: string;
  /** The label value that marks this agent's containers and sandboxes. */
  readonly agent: string;
  readonly #own: Containerd | undefined;
  readonly #client: CriClient;

  constructor({ endpoint, clock, ...place }: EngineOptions) {
    this.agent = place.rootDirectory;
    if (endpoint === undefined) this.#own = new Containerd(place, clock);
    this.endpoint = this.#own?.endpoint ?? endpoint ?? '';
    this.#client = new CriClient(this.endpoint);
  }

  async call<M extends CriMethod>(
    method: M,
    request: CriCalls[M][0],
    options: CallOptions = {},
  ): Promise<CriCalls[M][1]> {
    await this.#own?.ensure();
    return this.#client.call(method, request, options);
  }

  async containers(
    wanted: Record<string, string> = {},
    filter: { state?: { state: number } } = {},
  ): Promise<ListedContainer[]> {
    const labelSelector = { ...wanted, [labels.agent]: this.agent };
    return (await this.call('ListContainers', { filter: { labelSelector, ...filter } })).containers;
  }

  async sandboxes(wanted: Record<string, string> = {}): Promise<ListedSandbox[]> {
    const labelSelector = { ...wanted, [labels.agent]: this.agent };
    return (await this.call('ListPodSandbox', { filter: { labelSelector } })).items;
  }

  async find(cid: string): Promise<ListedContainer | undefined> {
    return (await this.containers({ [labels.cid]: cid }))[0];
  }

  /** Returns the container with this ID. Throws ApiError NotFound if the engine does not have it. */
  async existing(cid: string): Promise<ListedContainer> {
    const found = await this.find(cid);
    if (found) return found;
    throw new ApiError('NotFound', `container ${cid} not found in the container engine`);
  }

  close(): void {
    this.#client.close();
  }

  /**
   * Closes the CRI client. If the agent runs its own containerd process, also stops that process. Call this
   * method only when tearing down a node that has no containers left.
   */
  async end(): Promise<void> {
    this.close();
    await this.#own?.end();
  }
}
