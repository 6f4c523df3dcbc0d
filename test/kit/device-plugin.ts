/**
 * A small device plugin that speaks the kubelet's gRPC API. It has its own definition of the messages, with
 * the names that Kubernetes uses, so that a mistake in the agent's definition shows.
 */
import { closeSync, existsSync, openSync, rmSync } from 'node:fs';
import {
  Client,
  credentials,
  Metadata,
  type MethodDefinition,
  Server,
  ServerCredentials,
  type ServerWritableStream,
  type sendUnaryData,
} from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { eventually } from './eventually.ts';

const { root } = protobuf.parse(`
syntax = "proto3";
message Empty {}
message DevicePluginOptions { bool pre_start_required = 1; bool get_preferred_allocation_available = 2; }
message RegisterRequest {
  string version = 1; string endpoint = 2; string resource_name = 3; DevicePluginOptions options = 4;
}
message NUMANode { int64 ID = 1; }
message TopologyInfo { repeated NUMANode nodes = 1; }
message Device { string ID = 1; string health = 2; TopologyInfo topology = 3; }
message ListAndWatchResponse { repeated Device devices = 1; }
message PreStartContainerRequest { repeated string devices_ids = 1; }
message ContainerPreferredAllocationRequest {
  repeated string available_deviceIDs = 1; repeated string must_include_deviceIDs = 2; int32 allocation_size = 3;
}
message PreferredAllocationRequest { repeated ContainerPreferredAllocationRequest container_requests = 1; }
message ContainerPreferredAllocationResponse { repeated string deviceIDs = 1; }
message PreferredAllocationResponse { repeated ContainerPreferredAllocationResponse container_responses = 1; }
message ContainerAllocateRequest { repeated string devices_ids = 1; }
message AllocateRequest { repeated ContainerAllocateRequest container_requests = 1; }
message Mount { string container_path = 1; string host_path = 2; bool read_only = 3; }
message DeviceSpec { string container_path = 1; string host_path = 2; string permissions = 3; }
message CDIDevice { string name = 1; }
message ContainerAllocateResponse {
  map<string, string> envs = 1; repeated Mount mounts = 2; repeated DeviceSpec devices = 3;
  map<string, string> annotations = 4; repeated CDIDevice cdi_devices = 5;
}
message AllocateResponse { repeated ContainerAllocateResponse container_responses = 1; }
`);

function method(name: string, request: string, response: string): MethodDefinition<object, object> {
  const [from, to] = [root.lookupType(request), root.lookupType(response)];
  return {
    path: `/v1beta1.${name}`,
    requestStream: false,
    responseStream: response === 'ListAndWatchResponse',
    requestSerialize: (message) => Buffer.from(from.encode(from.fromObject(message)).finish()),
    requestDeserialize: (bytes) => from.decode(bytes),
    responseSerialize: (message) => Buffer.from(to.encode(to.fromObject(message)).finish()),
    responseDeserialize: (bytes) => to.decode(bytes),
  };
}

const service = {
  options: method('DevicePlugin/GetDevicePluginOptions', 'Empty', 'DevicePluginOptions'),
  list: method('DevicePlugin/ListAndWatch', 'Empty', 'ListAndWatchResponse'),
  prefer: method(
    'DevicePlugin/GetPreferredAllocation',
    'PreferredAllocationRequest',
    'PreferredAllocationResponse',
  ),
  allocate: method('DevicePlugin/Allocate', 'AllocateRequest', 'AllocateResponse'),
  preStart: method('DevicePlugin/PreStartContainer', 'PreStartContainerRequest', 'Empty'),
};

function unary<Request>(handle: (request: Request) => Promise<object> | object) {
  return async ({ request }: { request: Request }, respond: sendUnaryData<object>): Promise<void> => {
    try {
      respond(null, await handle(request));
    } catch (error) {
      respond(error as Error);
    }
  };
}

export class DevicePlugin {
  /** The calls that concern containers, such as `Allocate a,b`. */
  readonly calls: string[] = [];
  options: { preStartRequired?: boolean; getPreferredAllocationAvailable?: boolean } = {};
  /** Returns the ContainerAllocateResponse. */
  respond: (ids: string[]) => Promise<object> | object = (ids) => ({ envs: { DEVICES: ids.join() } });
  readonly #directory: string;
  readonly #resource: string;
  readonly #streams = new Set<ServerWritableStream<object, object>>();
  #health: Record<string, string>;
  #server: Server | undefined;
  #descriptor: number | undefined;

  constructor(directory: string, resource: string, ids: readonly string[]) {
    this.#directory = directory;
    this.#resource = resource;
    this.#health = Object.fromEntries(ids.map((id) => [id, 'Healthy']));
  }

  /** Whether the plugin's socket exists. A real plugin restarts when the agent deletes it. */
  get hasSocket(): boolean {
    return existsSync(`${this.#directory}/plugin.sock`);
  }

  /** Starts or restarts the plugin and registers it. `changes` replace fields of the request. */
  async start(changes: object = {}): Promise<void> {
    this.stop();
    await eventually('kubelet.sock exists', () => existsSync(`${this.#directory}/kubelet.sock`));
    this.#descriptor = openSync(this.#directory, 'r');
    // The directory's own path can be too long for a socket.
    const short = `/proc/self/fd/${this.#descriptor}`;
    rmSync(`${short}/plugin.sock`, { force: true });
    await this.#listen(`unix:${short}/plugin.sock`);
    await this.#register(`unix:${short}/kubelet.sock`, changes);
  }

  stop(): void {
    this.#server?.forceShutdown();
    this.#streams.clear();
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    [this.#server, this.#descriptor] = [undefined, undefined];
  }

  setHealth(id: string, health: 'Healthy' | 'Unhealthy'): void {
    this.#health = { ...this.#health, [id]: health };
    for (const stream of this.#streams) stream.write(this.#list());
  }

  #list(): object {
    const topology = { nodes: [{ ID: 0 }] };
    return { devices: Object.entries(this.#health).map(([ID, health]) => ({ ID, health, topology })) };
  }

  #listen(address: string): Promise<void> {
    const server = new Server();
    this.#server = server;
    type Containers<T> = { containerRequests: [T] };
    server.addService(service, {
      options: unary(() => this.options),
      list: (stream: ServerWritableStream<object, object>) => {
        this.#streams.add(stream);
        stream.write(this.#list());
      },
      // The plugin prefers its last devices, which the agent would not choose by itself.
      prefer: unary<Containers<{ availableDeviceIDs: string[]; allocationSize: number }>>(
        ({ containerRequests: [{ availableDeviceIDs, allocationSize }] }) => ({
          containerResponses: [{ deviceIDs: availableDeviceIDs.slice(-allocationSize) }],
        }),
      ),
      allocate: unary<Containers<{ devicesIds: string[] }>>(
        async ({ containerRequests: [{ devicesIds }] }) => {
          this.calls.push(`Allocate ${devicesIds}`);
          return { containerResponses: [await this.respond(devicesIds)] };
        },
      ),
      preStart: unary<{ devicesIds: string[] }>(({ devicesIds }) => {
        this.calls.push(`PreStartContainer ${devicesIds}`);
        return {};
      }),
    });
    return new Promise((resolve, reject) =>
      server.bindAsync(address, ServerCredentials.createInsecure(), (error) =>
        error ? reject(error) : resolve(),
      ),
    );
  }

  #register(address: string, changes: object): Promise<void> {
    const client = new Client(address, credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
      // Older plugins written in Go send the socket's path as the authority, which is not valid HTTP/2.
      'grpc.default_authority': '/var/lib/kubelet/device-plugins/kubelet.sock',
    });
    const { path, requestSerialize, responseDeserialize } = method(
      'Registration/Register',
      'RegisterRequest',
      'Empty',
    );
    const request = { version: 'v1beta1', endpoint: 'plugin.sock', resourceName: this.#resource, ...changes };
    const metadata = new Metadata({ waitForReady: true });
    return new Promise((resolve, reject) =>
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, metadata, (error) => {
        client.close();
        if (error) reject(error);
        else resolve();
      }),
    );
  }
}
