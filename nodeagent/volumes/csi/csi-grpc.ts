/**
 * Sends gRPC requests to a CSI driver (`csi.v1`) or its registrar (`pluginregistration`). The field numbers
 * match those definitions. Each call has its own connection, so a driver can restart at any time.
 */
import { open } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { Client, credentials, status } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { systemClock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { handlePath } from '../safe-path.ts';

/** The messages of the calls. A request or response that is not defined here is encoded as `Empty`. */
const { root } = protobuf.parse(`
syntax = "proto3";

message Empty { }
message GetInfoResponse {
  string type = 1; string name = 2; string endpoint = 3; repeated string supported_versions = 4;
}
message NotifyRegistrationStatusRequest { bool plugin_registered = 1; string error = 2; }

message Topology { map<string, string> segments = 1; }
message NodeGetInfoResponse { string node_id = 1; int64 max_volumes_per_node = 2; Topology accessible_topology = 3; }

message Rpc {
  enum Type {
    UNKNOWN = 0; STAGE_UNSTAGE_VOLUME = 1; GET_VOLUME_STATS = 2; EXPAND_VOLUME = 3; SINGLE_NODE_MULTI_WRITER = 5;
    VOLUME_MOUNT_GROUP = 6;
  }
  Type type = 1;
}
message NodeCapability { Rpc rpc = 1; }
message NodeGetCapabilitiesResponse { repeated NodeCapability capabilities = 1; }

message Mount { string fs_type = 1; repeated string mount_flags = 2; string volume_mount_group = 3; }
message AccessMode {
  enum Mode {
    UNKNOWN = 0; SINGLE_NODE_WRITER = 1; MULTI_NODE_READER_ONLY = 3; MULTI_NODE_MULTI_WRITER = 5;
    SINGLE_NODE_SINGLE_WRITER = 6; SINGLE_NODE_MULTI_WRITER = 7;
  }
  Mode mode = 1;
}
message VolumeCapability { Mount mount = 2; AccessMode access_mode = 3; }

message NodeStageVolumeRequest {
  string volume_id = 1; map<string, string> publish_context = 2; string staging_target_path = 3;
  VolumeCapability volume_capability = 4; map<string, string> secrets = 5; map<string, string> volume_context = 6;
}
message NodeUnstageVolumeRequest { string volume_id = 1; string staging_target_path = 2; }
message NodePublishVolumeRequest {
  string volume_id = 1; map<string, string> publish_context = 2; string staging_target_path = 3;
  string target_path = 4; VolumeCapability volume_capability = 5; bool readonly = 6;
  map<string, string> secrets = 7; map<string, string> volume_context = 8;
}
message NodeUnpublishVolumeRequest { string volume_id = 1; string target_path = 2; }

message CapacityRange { int64 required_bytes = 1; }
message NodeExpandVolumeRequest {
  string volume_id = 1; string volume_path = 2; CapacityRange capacity_range = 3; string staging_target_path = 4;
  VolumeCapability volume_capability = 5; map<string, string> secrets = 6;
}

message NodeGetVolumeStatsRequest { string volume_id = 1; string volume_path = 2; string staging_target_path = 3; }
message VolumeUsage {
  enum Unit { UNKNOWN = 0; BYTES = 1; INODES = 2; }
  int64 available = 1; int64 total = 2; int64 used = 3; Unit unit = 4;
}
message VolumeCondition { bool abnormal = 1; string message = 2; }
message NodeGetVolumeStatsResponse { repeated VolumeUsage usage = 1; VolumeCondition volume_condition = 2; }
`);

interface PluginCall {
  socket: string;
  name: string;
  request: object;
}

interface CallOptions {
  timeoutMs: number;
  signal: AbortSignal;
}

type Outcome = { response: object } | { status: string; details: string };

export async function callPlugin(call: PluginCall, options: CallOptions): Promise<Outcome> {
  try {
    // Connect through a handle of the directory, because a socket's path is limited to 107 bytes.
    const directory = await open(dirname(call.socket));
    const socket = join(handlePath(directory), basename(call.socket));
    return await send({ ...call, socket }, options).finally(() => directory.close());
  } catch (error) {
    return { status: 'UNAVAILABLE', details: messageOf(error) };
  }
}

function send({ socket, name, request }: PluginCall, { timeoutMs, signal }: CallOptions): Promise<Outcome> {
  if (signal.aborted) return Promise.resolve({ status: 'CANCELLED', details: 'the node agent is stopping' });
  const [from, to] = [typeOf(`${name}Request`), typeOf(`${name}Response`)];
  // The same path can name another plugin's socket later, so connections must not be shared.
  const client = new Client(`unix:${socket}`, credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
  });
  return new Promise((resolve) => {
    const cancel = (): void => call.cancel();
    const call = client.makeUnaryRequest<object, object>(
      `/${name.startsWith('Node') ? 'csi.v1.Node' : 'pluginregistration.Registration'}/${name}`,
      (message) => Buffer.from(from.encode(from.fromObject(message)).finish()),
      (bytes) => to.toObject(to.decode(bytes), { defaults: true, enums: String, longs: Number }),
      request,
      { deadline: systemClock.now() + timeoutMs },
      (error, response = {}) => {
        signal.removeEventListener('abort', cancel);
        client.close();
        resolve(error ? { status: status[error.code], details: detailsOf(error, timeoutMs) } : { response });
      },
    );
    signal.addEventListener('abort', cancel);
  });
}

/** Replaces the messages that gRPC itself writes, which describe its internals. */
function detailsOf({ code, details }: { code: status; details: string }, timeoutMs: number): string {
  if (code === status.DEADLINE_EXCEEDED && details.startsWith('Deadline exceeded after'))
    return `no response within ${timeoutMs / 1000} s`;
  return details.startsWith('No connection established') ? "nothing listens on the driver's socket" : details;
}

function typeOf(name: string): protobuf.Type {
  return root.lookupType(root.get(name) ? name : 'Empty');
}
