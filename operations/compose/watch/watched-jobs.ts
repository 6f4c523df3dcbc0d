/** Adapts the jobs of a project to being watched. The next ordinary deployment undoes this, and drops synced files. */
import { Job } from '../../../api/kinds/resources.ts';
import { keepFilesAnnotation } from '../../../api/kinds/tasks/compose-annotations.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import type { PackedUpload } from '../../run/pack-upload.ts';
import { type ComposeObject, compact } from '../objects/compose-object.ts';
import type { Conversion } from '../objects/convert.ts';

/**
 * Annotation on Task, set by `gantry up --watch`. Identifies the command and its deployment of the service, so that no
 * task keeps the files of an earlier command.
 */
export const watchAnnotation = 'compose.gantry.dev/watch';

/** Where containers get a static BusyBox, so that their image needs no tar. */
export const toolPath = '/.gantry/busybox';

export interface WatchedJob {
  /** The value of `watchAnnotation`. */
  deployment: string;
  keepsFiles: boolean;
  /** The Upload that holds the file `busybox`. */
  tools: PackedUpload | undefined;
}

/** `jobs` is keyed by the names of the jobs. */
export function withWatchedJobs(conversion: Conversion, jobs: ReadonlyMap<string, WatchedJob>): Conversion {
  const adapt = ({ object, at }: ComposeObject): ComposeObject => {
    const watched = object.kind === Job.kind ? jobs.get(object.metadata.name) : undefined;
    return { at, object: watched ? watchedJob(object, watched) : object };
  };
  return {
    ...conversion,
    objects: conversion.objects.map(adapt),
    uploads: [...conversion.uploads, ...new Set([...jobs.values()].flatMap(({ tools }) => tools ?? []))],
    withImages: (images) => conversion.withImages(images).map(adapt),
  };
}

function watchedJob(object: AnyObject, { deployment, keepsFiles, tools }: WatchedJob): AnyObject {
  const job = structuredClone(object);
  const { template } = (job as Job).spec;
  const added = compact({
    [watchAnnotation]: deployment,
    [keepFilesAnnotation]: keepsFiles ? 'true' : undefined,
  });
  Object.assign(template, {
    metadata: { ...template.metadata, annotations: { ...template.metadata?.annotations, ...added } },
  });
  if (!tools) return job;
  const [name, container] = ['gantry-watch-tools', template.spec.containers[0]!];
  template.spec.volumes = [...(template.spec.volumes ?? []), { name, upload: { name: tools.name } }];
  container.volumeMounts = [
    ...(container.volumeMounts ?? []),
    { name, mountPath: toolPath, subPath: 'busybox', readOnly: true },
  ];
  return job;
}
