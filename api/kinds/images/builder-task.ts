/** What the client, the API server and the node agent know about a task that builds an image (design 0080). */

/** The command of the builder, which nodes provide to containers without an image. */
export const builderCommand = 'gantry-build';

/**
 * Annotation on Task, set by the command `gantry build`. The names of the images that a build pushes, separated by
 * commas. The task may push these images, and pull all stored images of its namespace. Its creator must have the same
 * permissions.
 */
export const builtImagesAnnotation = 'gantry.dev/builds-images';

export function isBuilder({ image, command }: { image?: string; command?: readonly string[] }): boolean {
  return image === undefined && command?.[0] === builderCommand;
}

export function isBuildTask({
  containers,
}: {
  containers: readonly Parameters<typeof isBuilder>[0][];
}): boolean {
  return containers.length > 0 && containers.every(isBuilder);
}
