/** What a hook is: a step of a container's start, which adds its part to the plan of the container. */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { ImageConfig } from '../images/image-config.ts';
import type { ImagePuller } from '../images/image-puller.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { ContainerRoot, ContainerSpec, Refusal } from '../runtime/runtime.ts';
import type { ContainerRecord, TaskRecord } from '../task/task-record.ts';
import type { TaskVolumes } from '../volumes/task-volumes.ts';

/** One start of one container, growing from hook to hook. */
export interface Start {
  readonly node: NodeFacts;
  readonly record: TaskRecord;
  readonly container: Container;
  readonly containerRecord: ContainerRecord;
  readonly cid: string;
  readonly volumes: TaskVolumes;
  readonly images: Pick<ImagePuller, 'ensure'>;
  /** All of this node. */
  readonly tasks: () => readonly TaskRecord[];
  /** What is under way for it has come to an end: try again. */
  readonly wake: () => void;
  readonly nowMs: () => number;
  readonly onEvent: (type: 'Normal' | 'Warning', reason: string, message: string) => void;
  root: ContainerRoot;
  /** Empty without an image. */
  imageConfig: ImageConfig;
  imageID?: string;
  spec: Partial<ContainerSpec>;
}

/** A plain process sees the files of the node itself: nothing can be mounted for it. */
export function isPlainProcess({ node, root }: Pick<Start, 'node' | 'root'>): boolean {
  return node.cgroups === undefined && root.from === 'host';
}

/** Why a container cannot be started now. */
export interface Postponement extends Refusal {
  /** The hook's own time to be asked again, when it has told what there is to tell; else a back-off decides. */
  retryAtMs?: number;
}

/** Resolves with why the container cannot be started now; the runner tries again later. */
export type StartHook = (start: Start) => Promise<Postponement | undefined>;
