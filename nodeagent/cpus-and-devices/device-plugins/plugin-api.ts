/**
 * The part of the kubelet's device plugin API (`v1beta1`) that the agent uses. Service names, method names and
 * field numbers match the Kubernetes definition.
 */
import type { MethodDefinition } from '@grpc/grpc-js';
import protobuf from 'protobufjs';

const { root } = protobuf.parse(`
syntax = "proto3";

message Empty { }
message RegisterRequest { string version = 1; string endpoint = 2; string resource_name = 3; }
message Options { bool pre_start_required = 1; bool get_preferred_allocation_available = 2; }
message Device { string id = 1; string health = 2; }
message DeviceList { repeated Device devices = 1; }
message DeviceIds { repeated string ids = 1; }

message Candidates { repeated string available = 1; int32 size = 3; }
message PreferredAllocationRequest { repeated Candidates containers = 1; }
message DeviceIdsByContainer { repeated DeviceIds containers = 1; }

message Mount { string container_path = 1; string host_path = 2; bool read_only = 3; }
message DeviceSpec { string container_path = 1; string host_path = 2; string permissions = 3; }
message CdiDevice { string name = 1; }
message ContainerResponse {
  map<string, string> envs = 1; repeated Mount mounts = 2; repeated DeviceSpec devices = 3;
  map<string, string> annotations = 4; repeated CdiDevice cdi_devices = 5;
}
message AllocateResponse { repeated ContainerResponse containers = 1; }
`);

export interface RegisterRequest {
  version: string;
  /** The plugin's socket, relative to the directory of kubelet.sock. */
  endpoint: string;
  resourceName: string;
}

export interface PluginOptions {
  preStartRequired: boolean;
  getPreferredAllocationAvailable: boolean;
}

export interface PluginDevice {
  id: string;
  /** `Healthy` or `Unhealthy`. */
  health: string;
}

/** What a plugin adds to a container that uses its devices. */
export interface ContainerResponse {
  envs: Record<string, string>;
  mounts: { containerPath: string; hostPath: string; readOnly: boolean }[];
  devices: { containerPath: string; hostPath: string; permissions: string }[];
  annotations: Record<string, string>;
  cdiDevices: { name: string }[];
}

interface DeviceIds {
  ids: string[];
}

export const register = method<RegisterRequest, object>('Registration/Register', 'RegisterRequest', 'Empty');
export const getOptions = method<object, PluginOptions>(
  'DevicePlugin/GetDevicePluginOptions',
  'Empty',
  'Options',
);
export const listAndWatch = {
  ...method<object, { devices: PluginDevice[] }>('DevicePlugin/ListAndWatch', 'Empty', 'DeviceList'),
  responseStream: true,
};
export const getPreferredAllocation = method<
  { containers: { available: string[]; size: number }[] },
  { containers: DeviceIds[] }
>('DevicePlugin/GetPreferredAllocation', 'PreferredAllocationRequest', 'DeviceIdsByContainer');
export const allocate = method<{ containers: DeviceIds[] }, { containers: ContainerResponse[] }>(
  'DevicePlugin/Allocate',
  'DeviceIdsByContainer',
  'AllocateResponse',
);
export const preStartContainer = method<DeviceIds, object>(
  'DevicePlugin/PreStartContainer',
  'DeviceIds',
  'Empty',
);

function method<Request extends object, Response extends object>(
  name: string,
  request: string,
  response: string,
): MethodDefinition<Request, Response> {
  const [from, to] = [root.lookupType(request), root.lookupType(response)];
  const encoder = (type: protobuf.Type) => (message: object) =>
    Buffer.from(type.encode(type.fromObject(message)).finish());
  return {
    path: `/v1beta1.${name}`,
    requestStream: false,
    responseStream: false,
    requestSerialize: encoder(from),
    requestDeserialize: (bytes) => from.toObject(from.decode(bytes), { defaults: true }) as Request,
    responseSerialize: encoder(to),
    responseDeserialize: (bytes) => to.toObject(to.decode(bytes), { defaults: true }) as Response,
  };
}
