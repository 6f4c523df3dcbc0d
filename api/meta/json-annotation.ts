/** Reads annotations that hold a field of a job as JSON. */

import { parseBoundedJson } from '../../lib/bounded-reader.ts';
import type { KubeObject } from './object-meta.ts';

/**
 * Returns the parsed value of an annotation. Text that is not JSON is returned as it is, so that the validation
 * of the job reports it.
 */
export function jsonAnnotation({ metadata }: KubeObject, name: string): unknown {
  const text = metadata.annotations?.[name];
  try {
    return text === undefined ? undefined : parseBoundedJson(text);
  } catch {
    return text;
  }
}
