/**
 * The calls that the agent makes to a CSI driver's node plugin and to its registrar. csi-grpc.ts defines how
 * the messages are encoded.
 */

type Texts = Record<string, string>;

export interface PluginInfo {
  type: string;
  name: string;
  /** The path of the driver's socket on the node. If empty, the registration socket serves the driver too. */
  endpoint: string;
  supportedVersions: string[];
}

export interface NodeInfo {
  nodeId: string;
  /** 0 means no limit. */
  maxVolumesPerNode: number;
  accessibleTopology: { segments: Texts } | null;
}

export type NodeCapability =
  | 'STAGE_UNSTAGE_VOLUME'
  | 'GET_VOLUME_STATS'
  | 'EXPAND_VOLUME'
  | 'SINGLE_NODE_MULTI_WRITER'
  | 'VOLUME_MOUNT_GROUP';

export type CsiAccessMode =
  | 'SINGLE_NODE_WRITER'
  | 'MULTI_NODE_READER_ONLY'
  | 'MULTI_NODE_MULTI_WRITER'
  | 'SINGLE_NODE_SINGLE_WRITER'
  | 'SINGLE_NODE_MULTI_WRITER';

export interface VolumeCapability {
  mount: { fsType: string; mountFlags: string[]; volumeMountGroup: string };
  accessMode: { mode: CsiAccessMode };
}

interface StageRequest {
  volumeId: string;
  publishContext: Texts;
  stagingTargetPath: string;
  volumeCapability: VolumeCapability;
  secrets: Texts;
  volumeContext: Texts;
}

interface MountedVolume {
  volumeId: string;
  volumePath: string;
  stagingTargetPath: string;
}

export interface VolumeStats {
  usage: { available: number; total: number; used: number; unit: 'UNKNOWN' | 'BYTES' | 'INODES' }[];
  volumeCondition: { abnormal: boolean; message: string } | null;
}

/** The request and the response of each call. */
export interface CsiCalls {
  GetInfo: [object, PluginInfo];
  NotifyRegistrationStatus: [{ pluginRegistered: boolean; error?: string }, object];
  NodeGetInfo: [object, NodeInfo];
  NodeGetCapabilities: [object, { capabilities: { rpc: { type: NodeCapability } | null }[] }];
  NodeStageVolume: [StageRequest, object];
  NodeUnstageVolume: [{ volumeId: string; stagingTargetPath: string }, object];
  NodePublishVolume: [StageRequest & { targetPath: string; readonly: boolean }, object];
  NodeUnpublishVolume: [{ volumeId: string; targetPath: string }, object];
  NodeGetVolumeStats: [MountedVolume, VolumeStats];
  NodeExpandVolume: [
    MountedVolume & {
      capacityRange: { requiredBytes: number };
      volumeCapability: VolumeCapability;
      secrets: Texts;
    },
    object,
  ];
}

/** Calls one plugin. Rejects with a PluginError. */
export type Plugin = <Name extends keyof CsiCalls>(
  name: Name,
  request: CsiCalls[Name][0],
) => Promise<CsiCalls[Name][1]>;

/** The volume of a claim that is published on this node, and its driver. */
export interface MountedClaim {
  claim: { namespace: string; name: string };
  /** The name of the PersistentVolume. */
  volume: string;
  location: MountedVolume;
  plugin: Plugin;
  capabilities: readonly NodeCapability[];
}

export class PluginError extends Error {
  override name = 'PluginError';
  /** The name of the gRPC status, such as `NOT_FOUND`. */
  readonly status: string;

  constructor(call: string, status: string, details: string) {
    super(`${call} failed with ${status}: ${details}`);
    this.status = status;
  }
}

export function hasStatus(error: unknown, ...statuses: string[]): boolean {
  return error instanceof PluginError && statuses.includes(error.status);
}

/** Returns a client for the plugin at a socket. The first call loads gRPC, which most nodes never need. */
export function pluginAt(socket: string, options: { timeoutMs: number; signal: AbortSignal }): Plugin {
  return async (name, request) => {
    const { callPlugin } = await import('./csi-grpc.ts');
    const outcome = await callPlugin({ socket, name, request }, options);
    if ('response' in outcome) return outcome.response as never;
    throw new PluginError(name, outcome.status, outcome.details);
  };
}

export async function capabilitiesOf(plugin: Plugin): Promise<NodeCapability[]> {
  const { capabilities } = await plugin('NodeGetCapabilities', {});
  return capabilities.flatMap(({ rpc }) => rpc?.type ?? []);
}
