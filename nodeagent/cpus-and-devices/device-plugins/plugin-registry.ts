/**
 * Registers device plugins, and tracks the devices that each one reports and their health.
 *
 * Invariant: a resource has one plugin, the latest to register. A disconnected plugin has no healthy devices.
 */
import type { Socket } from 'node:net';
import { isRelativePath, qualifiedNameError } from '../../../api/meta/names.ts';
import { Loop } from '../../../lib/loop.ts';
import type { PartOptions } from '../../part-options.ts';
import type { PluginDevice, PluginOptions, RegisterRequest } from './plugin-api.ts';
import type { PluginClient, registrationServer } from './plugin-grpc.ts';
import { RegistrationSocket } from './registration-socket.ts';

export interface PluginRegistryOptions extends PartOptions {
  /** The directory of kubelet.sock and of the plugins' sockets. */
  directory: string;
  /** The resources that had a plugin before the agent restarted. */
  expected: readonly string[];
  /** The CDI kinds in `--shared-gpus`, which a plugin must not offer a second time. */
  sharedKinds: readonly string[];
  onChange: () => void;
}

export interface Plugin {
  /** Unset while the plugin is disconnected. */
  connection?: { client: PluginClient; options: PluginOptions };
  /** The IDs of all the plugin's devices. `healthy` lists the healthy ones. */
  all: string[];
  healthy: string[];
  /** The IDs of the unhealthy devices. Unset until the plugin has reported its devices. */
  unhealthy?: string[];
  disconnectedAtMs?: number;
}

/** How long a disconnected plugin keeps its resource and its capacity, as under the kubelet. */
export const pluginGraceMs = 5 * 60_000;

export class PluginRegistry {
  readonly #options: PluginRegistryOptions;
  readonly #plugins = new Map<string, Plugin>();
  readonly #clients = new Set<PluginClient>();
  readonly #socket: RegistrationSocket;
  readonly #loop: Loop;
  #server: Promise<ReturnType<typeof registrationServer>> | undefined;
  #isStopped = false;

  constructor(options: PluginRegistryOptions) {
    this.#options = options;
    const { directory, expected, clock, logger } = options;
    for (const resource of expected)
      this.#plugins.set(resource, { all: [], healthy: [], disconnectedAtMs: clock.monotonicMs() });
    this.#socket = new RegistrationSocket(directory, (socket) => void this.#serve(socket));
    this.#loop = new Loop({
      name: 'device-plugin-socket',
      step: () => this.#socket.ensure(),
      intervalMs: 30_000,
      backoff: { baseMs: 1000, maxMs: pluginGraceMs },
      clock,
      logger,
    });
  }

  start(): void {
    this.#loop.start();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#loop.stop();
    for (const client of this.#clients) this.#close(client);
    await this.#socket.close();
    (await this.#server?.catch(() => undefined))?.destroy();
  }

  /** Returns the plugins by resource name, without those that have been disconnected for too long. */
  current(): ReadonlyMap<string, Plugin> {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [resource, { disconnectedAtMs = nowMs }] of this.#plugins)
      if (nowMs - disconnectedAtMs >= pluginGraceMs) this.#plugins.delete(resource);
    return this.#plugins;
  }

  async #serve(socket: Socket): Promise<void> {
    socket.on('error', () => {});
    this.#server ??= import('./plugin-grpc.ts').then((grpc) =>
      grpc.registrationServer((request) => this.#register(request)),
    );
    try {
      const server = await this.#server;
      if (this.#isStopped || socket.destroyed) socket.destroy();
      else server.injectConnection(socket);
    } catch (error) {
      socket.destroy();
      this.#options.logger.warn({ err: error }, "failed to accept a device plugin's connection");
    }
  }

  async #register(request: RegisterRequest): Promise<void> {
    const { resourceName: resource, endpoint } = request;
    const { sharedKinds, logger } = this.#options;
    try {
      const problem = registrationProblem(request, sharedKinds);
      if (problem) throw new Error(problem);
      void this.#follow(resource, await this.#connect(endpoint));
      logger.info({ resource, endpoint }, 'registered a device plugin');
    } catch (error) {
      logger.warn({ resource, endpoint, err: error }, 'failed to register a device plugin');
      throw error;
    }
  }

  async #connect(endpoint: string): Promise<NonNullable<Plugin['connection']>> {
    const grpc = await import('./plugin-grpc.ts');
    if (this.#isStopped) throw new Error('the node agent is stopping');
    const client = new grpc.PluginClient(this.#socket.pathOf(endpoint));
    this.#clients.add(client);
    try {
      return { client, options: await client.options() };
    } catch (error) {
      this.#close(client);
      throw error;
    }
  }

  /** Registers a resource's plugin in place of any earlier one, and tracks its devices until it disconnects. */
  async #follow(resource: string, connection: NonNullable<Plugin['connection']>): Promise<void> {
    const { onChange, clock, logger } = this.#options;
    if (this.#isStopped) return;
    const previous = this.#plugins.get(resource);
    const plugin: Plugin = { connection, all: previous?.all ?? [], healthy: [] };
    this.#plugins.set(resource, plugin);
    if (previous?.connection) this.#close(previous.connection.client);
    onChange();
    const reason = await connection.client.watch((devices) => {
      if (!plugin.connection) return;
      Object.assign(plugin, idsOf(devices));
      onChange();
    });
    this.#close(connection.client);
    delete plugin.connection;
    if (this.#isStopped || this.#plugins.get(resource) !== plugin) return;
    plugin.healthy = [];
    plugin.disconnectedAtMs = clock.monotonicMs();
    logger.warn({ resource, reason }, 'a device plugin disconnected; its devices are not allocatable');
    onChange();
  }

  #close(client: PluginClient): void {
    if (this.#clients.delete(client)) client.close();
  }
}

function idsOf(devices: readonly PluginDevice[]): Pick<Plugin, 'all' | 'healthy' | 'unhealthy'> {
  const healthOf = new Map(devices.map(({ id, health }) => [id, health]));
  const all = [...healthOf.keys()];
  const isHealthy = (id: string): boolean => healthOf.get(id) === 'Healthy';
  return { all, healthy: all.filter(isHealthy), unhealthy: all.filter((id) => !isHealthy(id)) };
}

function registrationProblem(
  { version, endpoint, resourceName }: RegisterRequest,
  sharedKinds: readonly string[],
): string | undefined {
  const name = JSON.stringify(resourceName);
  if (version !== 'v1beta1') return `version ${JSON.stringify(version)} is not supported; use v1beta1`;
  if (endpoint === '' || !isRelativePath(endpoint))
    return `endpoint ${JSON.stringify(endpoint)} must be the name of a socket in the directory of kubelet.sock`;
  if (!resourceName.includes('/') || qualifiedNameError(resourceName) || resourceName.startsWith('requests.'))
    return `resource name ${name} must have the form vendor.com/name`;
  if (/(^|\.)(kubernetes\.io|gantry\.dev)\//.test(resourceName))
    return `resource name ${name} is in a reserved domain; use the vendor's domain`;
  if (sharedKinds.includes(resourceName))
    return `the node agent shares the devices of ${name}; remove that name from --shared-gpus to use this plugin`;
  return undefined;
}
