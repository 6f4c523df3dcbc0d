/** The objects that a Compose project becomes, and their names and labels. */
import {
  composeObjectName,
  projectLabel,
  serviceLabel,
} from '../../../api/kinds/tasks/compose-annotations.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import type { Value } from '../file/value.ts';

export { projectLabel, serviceLabel };

export interface ComposeObject {
  object: AnyObject;
  /** The part of the Compose file that the object stands for. */
  at: Value;
}

export type Json = Record<string, unknown>;

/** Returns a DNS label. A name that is too long for one ends in a hash. */
export function objectName(written: string): string {
  const name = composeObjectName(written);
  if (name !== '' && name.length <= 63) return name;
  return composeObjectName(`${name.slice(0, 54)}-${sha256Hex(written, 8)}`);
}

export function labelsOf(project: Project, { name }: ComposeService): Record<string, string> {
  return { [projectLabel]: project.name, [serviceLabel]: objectName(name) };
}

/** Leaves out the fields that are undefined, or an empty list or mapping. */
export function compact(fields: Json): Json {
  const isEmpty = (value: unknown): boolean =>
    value === undefined || ((Array.isArray(value) || isJsonObject(value)) && Object.keys(value).length === 0);
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => !isEmpty(value)));
}

export function composeObject(
  at: Value,
  object: { apiVersion: string; kind: string; metadata: Json } & Json,
): ComposeObject {
  return { at, object: compact({ ...object, metadata: compact(object.metadata) }) as AnyObject };
}
