/**
 * Registers CSI drivers as the kubelet does. A driver's registrar creates a socket in
 * /var/lib/kubelet/plugins_registry. The agent asks it for the driver's name and socket, asks the driver about
 * this node, publishes the result (csi-node.ts), and tells the registrar whether that succeeded.
 *
 * Invariant: a driver is registered for as long as its registrar's socket exists. A plugin that does not
 * respond delays no other.
 */
import { setMaxListeners } from 'node:events';
import { type FSWatcher, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { csiVolumeType } from '../../../api/kinds/tasks/volume-types/csi.ts';
import { csiDriverNameError } from '../../../api/meta/names.ts';
import type { EventRecorder } from '../../../client/event-recorder.ts';
import { messageOf } from '../../../lib/errors.ts';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import { backoffMs, Loop } from '../../../lib/loop.ts';
import type { ApiPartOptions } from '../../part-options.ts';
import { watchDirectory } from '../../watch-directory.ts';
import { machinePath, pluginRegistryPath } from '../host-root.ts';
import { type Plugin, type PluginInfo, pluginAt } from './csi-api.ts';
import { type NodeDriver, publishDrivers } from './csi-node.ts';

export interface DriverRegistryOptions extends ApiPartOptions {
  node: string;
  hostRoot: string;
  events: Pick<EventRecorder, 'record'>;
  /** The timeout of each call. Defaults to the kubelet's two minutes. */
  timeoutMs?: number;
}

interface Registrar {
  /** Distinguishes the socket from an earlier one with the same name. */
  identity: string;
  driver?: NodeDriver & { plugin: Plugin };
  attempt?: Promise<void> | undefined;
  failures: number;
  retryAtMs: number;
}

const scanIntervalMs = 10_000;
/** How often the agent restores the CSINode, which is deleted with its Node. */
const republishMs = 60_000;
const retryBackoff = { baseMs: 200, maxMs: 120_000 };

export class DriverRegistry {
  readonly #options: DriverRegistryOptions;
  readonly #directory: string;
  /** The registrars, by the name of their socket. */
  readonly #registrars = new Map<string, Registrar>();
  readonly #publishing = new InFlightLimit(1);
  readonly #stopped = new AbortController();
  readonly #loop: Loop;
  #watcher: FSWatcher | undefined;
  #publishAtMs = 0;
  /** The drivers that the CSINode lists. */
  #published: readonly NodeDriver[] = [];
  #onChange = (): void => {};

  constructor(options: DriverRegistryOptions) {
    this.#options = options;
    const { hostRoot, clock, logger } = options;
    this.#directory = join(hostRoot, pluginRegistryPath);
    setMaxListeners(0, this.#stopped.signal);
    const step = (): Promise<number> => this.#scan();
    this.#loop = new Loop({ name: 'csi-drivers', step, intervalMs: scanIntervalMs, clock, logger });
  }

  start(): void {
    this.#watcher = watchDirectory(this.#directory, () => this.#loop.wake());
    this.#loop.start();
  }

  /** Stops registering drivers, and cancels all calls to them. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#watcher?.close();
    await this.#loop.stop();
    await Promise.all([...this.#registrars.values()].map(({ attempt }) => attempt));
  }

  /** Sets the function to call when a driver has been registered or removed. */
  onChange(listener: () => void): void {
    this.#onChange = listener;
  }

  /** Returns the volume type of each registered driver, for the Node's status. */
  volumeTypes(): string[] {
    return this.#published.map(({ name }) => csiVolumeType(name));
  }

  /** Returns how many volumes of each type the node can use at once, for the drivers that have a limit. */
  volumeLimits(): { type: string; count: number }[] {
    const limited = this.#published.filter(({ maxVolumesPerNode }) => maxVolumesPerNode > 0);
    return limited.map(({ name, maxVolumesPerNode: count }) => ({ type: csiVolumeType(name), count }));
  }

  /** Returns the client for a driver. Throws if the driver is not registered. */
  plugin(name: string): Plugin {
    const driver = this.#drivers().get(name);
    if (driver) return driver.plugin;
    throw new Error(
      `the driver is not registered on node ${this.#options.node}; check that its node plugin runs there`,
    );
  }

  #drivers(): Map<string, NonNullable<Registrar['driver']>> {
    const all = [...this.#registrars.values()].flatMap(({ driver }) => driver ?? []);
    return new Map(all.map((driver) => [driver.name, driver]));
  }

  async #scan(): Promise<number> {
    const nowMs = this.#options.clock.monotonicMs();
    const sockets = socketsIn(this.#directory);
    for (const [name, { identity }] of this.#registrars) {
      if (sockets.get(name) === identity) continue;
      this.#registrars.delete(name);
      this.#publishAtMs = 0;
    }
    let pauseMs = scanIntervalMs;
    for (const [name, identity] of sockets) {
      const registrar = this.#registrars.get(name) ?? { identity, failures: 0, retryAtMs: 0 };
      this.#registrars.set(name, registrar);
      if (registrar.driver || registrar.attempt) continue;
      if (registrar.retryAtMs > nowMs) pauseMs = Math.min(pauseMs, registrar.retryAtMs - nowMs);
      else registrar.attempt = this.#attempt(join(this.#directory, name), registrar);
    }
    // Publish only after each registrar's first attempt, so that a restarted agent does not drop drivers from the
    // CSINode.
    const isSettled = [...this.#registrars.values()].every(
      ({ attempt, failures }) => !attempt || failures > 0,
    );
    if (isSettled && nowMs >= this.#publishAtMs) {
      this.#publishAtMs = this.#registrars.size > 0 ? nowMs + republishMs : Number.POSITIVE_INFINITY;
      await this.#publish().catch((error: unknown) => {
        this.#publishAtMs = 0;
        throw error;
      });
    }
    return pauseMs;
  }

  async #attempt(socket: string, registrar: Registrar): Promise<void> {
    const { clock, logger } = this.#options;
    try {
      await this.#register(socket, registrar);
    } catch (error) {
      delete registrar.driver;
      registrar.retryAtMs = clock.monotonicMs() + backoffMs(retryBackoff, ++registrar.failures);
      logger.warn({ socket, problem: messageOf(error) }, 'failed to register a plugin; will retry');
    }
    registrar.attempt = undefined;
    this.#publishAtMs = 0;
    this.#loop.wake();
  }

  async #register(socket: string, registrar: Registrar): Promise<void> {
    const { node, hostRoot, events, logger, timeoutMs = 120_000 } = this.#options;
    const options = { timeoutMs, signal: this.#stopped.signal };
    const call = pluginAt(socket, options);
    const info = await call('GetInfo', {});
    const { name, endpoint } = info;
    try {
      const problem = registrationProblem(info);
      if (problem) throw new Error(problem);
      const path = endpoint && (await machinePath(endpoint.replace(/^unix:\/\//, ''), { hostRoot }));
      const plugin = pluginAt(path || socket, options);
      registrar.driver = { name, plugin, ...(await plugin('NodeGetInfo', {})) };
      await this.#publish(name);
    } catch (error) {
      if (options.signal.aborted) throw error;
      const message = `plugin ${name}: ${messageOf(error)}`;
      const object = { apiVersion: 'v1', kind: 'Node', metadata: { name: node } };
      events.record(object, { type: 'Warning', reason: 'PluginRegistrationFailed', message });
      // Ignore a failure of this call, because a registrar exits when it is told of an error, and may not respond.
      await call('NotifyRegistrationStatus', { pluginRegistered: false, error: message }).catch(() => {});
      throw error;
    }
    await call('NotifyRegistrationStatus', { pluginRegistered: true });
    logger.info({ driver: name }, 'registered a CSI driver');
  }

  #publish(added?: string): Promise<void> {
    const { client, node } = this.#options;
    return this.#publishing.run(async () => {
      const drivers = [...this.#drivers().values()];
      this.#published = await publishDrivers(client, { node, drivers, added });
      this.#onChange();
    });
  }
}

/** Returns the identity of each socket in a directory, by name. */
function socketsIn(directory: string): Map<string, string> {
  const sockets = new Map<string, string>();
  if (!statSync(directory, { throwIfNoEntry: false })) return sockets;
  for (const name of readdirSync(directory).filter((each) => !each.startsWith('.'))) {
    const stats = statSync(join(directory, name), { throwIfNoEntry: false });
    if (stats?.isSocket()) sockets.set(name, `${stats.ino} ${stats.mtimeMs}`);
  }
  return sockets;
}

function registrationProblem({ type, name, supportedVersions }: PluginInfo): string | undefined {
  if (type !== 'CSIPlugin') return `type ${JSON.stringify(type)} is not supported; only CSIPlugin is`;
  const nameProblem = csiDriverNameError(name);
  if (nameProblem) return `its name ${nameProblem}`;
  return supportedVersions.some((version) => /^v?1(\.|$)/.test(version))
    ? undefined
    : `the agent needs CSI 1.x, but the driver supports ${supportedVersions.join(', ') || 'no version'}`;
}
