/**
 * Warns about invalid image references, such as an unfilled placeholder. As in Kubernetes, the write is
 * accepted and the task then waits with the reason InvalidImageName; the warning tells the user immediately.
 */
import { isDeepStrictEqual } from 'node:util';
import { parseReference } from '../../kinds/tasks/image-reference.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { taskSpecsOf } from './job-specs.ts';

const shownCharacters = 100;

export function admitImages({ served, warnings }: Call, object: AnyObject, old?: AnyObject): void {
  const kind = kindId(served.kind);
  const places = taskSpecsOf(kind, object);
  if (places.length === 0 || (old && isDeepStrictEqual(taskSpecsOf(kind, old), places))) return;
  for (const { spec, path } of places)
    for (const field of ['initContainers', 'containers'] as const)
      for (const [index, { image }] of (spec[field] ?? []).entries())
        if (image !== undefined && parseReference(image) === undefined)
          warnings.push(`${path}.${field}[${index}].image: ${shown(image)} is not a valid image reference`);
}

/**
 * Truncates and quotes an image name for a warning. Warnings are sent as HTTP headers, so characters outside
 * printable ASCII are replaced.
 */
function shown(image: string): string {
  return JSON.stringify(image.slice(0, shownCharacters).replace(/[^\x20-\x7e]/g, '?'));
}
