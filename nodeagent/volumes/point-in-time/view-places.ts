/**
 * The directories that hold point-in-time views on a node.
 *
 *   <root>/views/<task uid>/<view>/data                                  a full copy
 *   <root>/persistent/<volume>.image/mount/views/<task uid>/<view>/data  a reflink copy inside a volume's image
 *   <root>/views/<task uid>/_encrypted/<view>/<view>/data                a full copy in an encrypted image of its own
 */
import { readdir, realpath } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { persistentDirectoryIn } from '../stored-volumes.ts';
import { dataOfImage, imageSuffix, mountOfImage } from '../volume-image.ts';

export const viewsIn = (directory: string): string => join(directory, 'views');

/** Returns the root of the image's file system if `source` is the data of a volume that has an image. */
export async function imageRootOf(source: string): Promise<string | undefined> {
  const real = await realpath(source);
  return real.endsWith(dataOfImage('')) ? dirname(real) : undefined;
}

export interface StoredViews {
  /** The UID of the task that the views belong to. */
  uid: string;
  directory: string;
  isInImage: boolean;
}

export async function storedViews(rootDirectory: string): Promise<StoredViews[]> {
  const persistent = persistentDirectoryIn(rootDirectory);
  const images = (await namesIn(persistent)).filter((name) => name.endsWith(imageSuffix));
  const stored: StoredViews[] = [];
  for (const place of [
    rootDirectory,
    ...images.map((name) => mountOfImage(join(persistent, name.slice(0, -imageSuffix.length)))),
  ])
    for (const uid of await namesIn(viewsIn(place)))
      stored.push({ uid, directory: join(viewsIn(place), uid), isInImage: place !== rootDirectory });
  return stored;
}

const namesIn = (directory: string): Promise<string[]> => readdir(directory).catch(() => []);
