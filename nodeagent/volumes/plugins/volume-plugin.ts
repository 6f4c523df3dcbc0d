/**
 * The node agent's part of a volume type. Before each start of a container, the agent takes every volume that the
 * container mounts through these steps:
 *
 *   prepare ──▶ toMount, and the mounter's mount ──▶ open ──▶ (the container runs; refresh)
 *
 * The agent does the rest for all types. It checks that the mounters' mounts respond (task/mount-check.ts). When
 * the task has ended, it calls the mounters' unmount, and removes the task's directory with all mounts below it.
 *
 * Invariant: every step is safe to interrupt and repeat, because the agent may be killed at any point.
 */
import type { TaskSpec } from '../../../api/kinds/tasks/task.ts';
import type { Volume } from '../../../api/kinds/tasks/task-volumes.ts';
import type { TypeAllowed, VolumeTypeName } from '../../../api/kinds/tasks/volume-types/volume-types.ts';
import type { Client } from '../../../client/client.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { EnsureImageResult, ImageRequest } from '../../images/image-puller.ts';
import type { NodeFacts } from '../../node/node-facts.ts';
import type { BindMount, ContainerStartFailure, Propagation } from '../../runtime/runtime.ts';
import type { Mounter } from '../mounter.ts';
import type { FileSources } from '../volume-files.ts';
import type { MountedVolume, VolumeToMount } from '../volume-mounts.ts';

/** A type that tasks can list in their spec needs `inline`. A type of PersistentVolume needs `mounter`. */
export type VolumePlugin<N extends VolumeTypeName> = (N extends TypeAllowed<'inline'>
  ? { inline: InlinePlugin<NonNullable<Volume[N]>> }
  : { inline?: never }) &
  (N extends TypeAllowed<'persistent'> ? MounterPlugin : Partial<MounterPlugin>);

interface MounterPlugin {
  /** Creates the node's mounter for the type. Returns undefined if this node never has one. */
  mounter(services: MounterServices): Mounter | undefined;
}

export interface MounterServices {
  node: string;
  client: Client;
  clock: Clock;
  csi: { mounter: Mounter } | undefined;
}

export interface InlinePlugin<Source = unknown> {
  /** Starts slow work, such as a download, in the background. Returns why the container must wait, if it must. */
  prepare?(volume: TaskVolume<Source>, tools: PrepareTools): Promise<Waiting | undefined>;
  /** Returns what a mounter must mount before `open`, if anything. */
  toMount?(volume: TaskVolume<Source>): VolumeToMount | undefined;
  /** Returns the path to bind-mount into a container. The task's author sees the message of an error. */
  open(volume: TaskVolume<Source>, request: OpenRequest): Promise<MountSource>;
  /** Updates the volume's files at each sync of the task. A failure is ignored. */
  refresh?(volume: TaskVolume<Source>): Promise<void>;
  /**
   * Whether a container with the volume needs the node's user namespace. Any other namespace needs an idmapped
   * mount, which has no submounts, and which /proc, /sys, /dev and network file systems do not support.
   */
  needsHostUsers(volume: Volume, spec: Pick<TaskSpec, 'claimVolumes'>): boolean;
  /** Whether the node can provide a type that has no mounter. Defaults to true. */
  isAvailable?(node: NodeFacts): boolean;
  /** If this returns a quantity, the agent measures the volume, and evicts a task that exceeds it. 0 is no limit. */
  diskLimit?(source: Source): string | undefined;
  /** Whether the agent may copy the image's files into the volume while it is empty, as Docker does. */
  acceptsImageFiles?: true;
  /** Whether a plain process, which cannot have mounts, may use the volume as its working directory. */
  canBeWorkingDirectory?: true;
}

/** One volume of one task. */
export interface TaskVolume<Source = unknown> extends FileSources {
  name: string;
  source: Source;
  /** The volume's entry in the task's spec. */
  spec: Volume;
  /** A path that belongs to the volume until the task ends. The plugin creates it if it needs it. */
  directory: string;
  /** The mounted volume, if `toMount` asked a mounter to mount one. */
  mounted: MountedVolume | undefined;
  /**
   * Runs `work`, unless it is running or has succeeded since the agent started. With `repeats`, only concurrent
   * callers share a run.
   */
  setUp(work: () => Promise<void>, options?: { repeats: boolean }): Promise<void>;
}

export interface PrepareTools {
  /** Pulls an image with the task's pull secrets. */
  pullImage(request: Pick<ImageRequest, 'image' | 'policy'>): Promise<EnsureImageResult>;
  /** Runs `work` unless the volume's directory exists, so `work` must create the complete directory in one step. */
  fill(message: string, work: (signal: AbortSignal) => Promise<void>): Waiting | undefined;
}

export type Waiting = ContainerStartFailure & { retryAtMs?: number };

/** One container's mount of a volume. */
export interface OpenRequest {
  subPath: string | undefined;
  readOnly: boolean;
  propagation: Propagation | undefined;
  /** Where to bind-mount a file or directory whose path a task could replace with a symbolic link. */
  place: string;
}

export interface MountSource extends Pick<BindMount, 'source' | 'volume'> {
  /** The path of the files on the node. It differs from `source` if the agent has bind-mounted them there. */
  origin: string;
  /** Whether the volume is read-only whatever the container asks for. */
  readOnly?: boolean | undefined;
}
