/**
 * Supports migration from client-side to server-side apply. The fields in the last-applied-configuration
 * annotation are treated as owned by kubectl, provided that they still have the values in the annotation. A
 * server-side apply by kubectl can then change those fields without a conflict.
 */

import { isJsonObject, tryParseJson } from '../../../lib/json.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { JsonSchema } from '../schema/json-schema.ts';
import { changedFields, fieldsOf, fieldsWithin } from './extract.ts';
import { difference, type FieldSet, noFields } from './field-set.ts';
import { wholeView } from './tracked-view.ts';

const annotation = 'kubectl.kubernetes.io/last-applied-configuration';

/**
 * The default field manager of `kubectl apply --server-side`. Only this manager may take ownership of the
 * fields in the last-applied-configuration annotation without causing a conflict.
 */
export const kubectlManager = 'kubectl';

export function fieldsOfLastApplied(schema: JsonSchema, live: AnyObject): FieldSet {
  const last = lastApplied(live);
  if (!last) return noFields;
  const [lastView, liveView] = [wholeView(last), wholeView(live)];
  const unchanged = difference(fieldsOf(schema, lastView), changedFields(schema, liveView, lastView));
  return fieldsWithin(schema, unchanged, liveView);
}

function lastApplied({ metadata }: AnyObject): AnyObject | undefined {
  const value = tryParseJson(metadata.annotations?.[annotation]);
  return isJsonObject(value) && isJsonObject(value['metadata']) ? (value as AnyObject) : undefined;
}
