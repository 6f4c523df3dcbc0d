/**
 * Types for start hooks. A hook is one step of starting a container, and fills in its part of the container's
 * spec.
 */
import type { PullFailure } from '../../api/kinds/tasks/pull-failure.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { Members } from '../distributed/members.ts';
import type { ImageConfig } from '../images/image-config.ts';
import type { ImagePuller } from '../images/image-puller.ts';
import { type NodeFacts, runsContainers } from '../node/node-facts.ts';
import type { ContainerRoot, ContainerSpec, ContainerStartFailure, DriverName } from '../runtime/runtime.ts';
import type { ContainerRecord, TaskRecord } from '../task/task-record.ts';
import type { TaskVolumes } from '../volumes/task-volumes.ts';

/**
 * The state of one attempt to start a container. Starting a container runs a series of steps, called hooks,
 * and each hook adds its results to this object.
 */
export interface Start {
  readonly node: NodeFacts;
  readonly driver: DriverName;
  readonly record: TaskRecord;
  readonly container: Container;
  readonly containerRecord: ContainerRecord;
  readonly cid: string;
  readonly volumes: TaskVolumes;
  readonly images: Pick<ImagePuller, 'ensure'>;
  /** Returns the agent's saved state for every task on this node. */
  readonly tasks: () => readonly TaskRecord[];
  /**
   * Retries starting the container. Called when background work that the start depends on, such as an image
   * pull, has finished.
   */
  readonly wake: () => void;
  readonly nowMs: () => number;
  readonly onEvent: (type: 'Normal' | 'Warning', reason: string, message: string) => void;
  root: ContainerRoot;
  /** The image's configuration. Empty if the container has no image. */
  imageConfig: ImageConfig;
  imageID?: string;
  /** For a member of a distributed job, the addresses of all members. */
  members?: Members;
  spec: Partial<ContainerSpec>;
}

/**
 * Returns whether the container runs as a plain host process (the `unconfined` driver). Such a process sees
 * the node's file system, so nothing can be mounted for it.
 */
export function isPlainProcess({ node, root }: Pick<Start, 'node' | 'root'>): boolean {
  return !runsContainers(node) && root.from === 'host';
}

/** Returns the container's environment, as the earlier hooks have left it. */
export function variablesOf({ spec }: Pick<Start, 'spec'>): Record<string, string> {
  return Object.fromEntries((spec.env ?? []).map((entry) => entry.split(/=(.*)/s, 2)));
}

export function setVariables(start: Pick<Start, 'spec'>, variables: Readonly<Record<string, string>>): void {
  start.spec.env = Object.entries({ ...variablesOf(start), ...variables }).map((pair) => pair.join('='));
}

/** The reason why a container cannot be started yet. */
export interface Postponement extends ContainerStartFailure {
  /**
   * The time at which to try starting the container again. If a hook sets this field, the hook must also emit
   * any events about the failure. If the field is unset, the task runner retries with backoff.
   */
  retryAtMs?: number;
  pullFailure?: PullFailure;
}

/**
 * A hook that runs before a container starts. It returns undefined on success. Otherwise it returns the
 * reason why the container cannot start yet, and the task runner retries later.
 */
export type StartHook = (start: Start) => Promise<Postponement | undefined>;
