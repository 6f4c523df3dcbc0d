/**
 * Built-in admission: checks that depend on the requesting user or on other objects, not only on the object
 * itself. Runs the plugins of plugins.ts after validation, for every write of every kind.
 */

import type { AnyKind } from '../../kinds/define-kind.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { type AdmissionPlugin, type AdmissionVerb, admissionPlugins, mainResource } from './plugins.ts';

/**
 * Admits a create, or an update if `old` is given. Plugins may set default values on `object`. Throws ApiError
 * Forbidden or Invalid.
 */
export function admit(call: Call, object: AnyObject, old?: AnyObject): void {
  // A plugin that requires `old` is selected only for updates.
  for (const { run } of pluginsFor(call.served.kind, old ? 'update' : 'create', call.path.subresource))
    run(call, object, old as AnyObject);
}

/** Throws ApiError Forbidden if the user may not delete the object. */
export function admitDeletion(call: Call, object: AnyObject): void {
  for (const { run } of pluginsFor(call.served.kind, 'delete', call.path.subresource))
    run(call, object, object);
}

/** The keys of the maps are subresources. The verb table has already refused unknown ones, so the maps stay small. */
const selections = new WeakMap<AnyKind, Record<AdmissionVerb, Map<string, readonly AdmissionPlugin[]>>>();

/** Returns the plugins that apply to a request, in the order in which they run. */
export function pluginsFor(
  kind: AnyKind,
  verb: AdmissionVerb,
  subresource = mainResource,
): readonly AdmissionPlugin[] {
  let byVerb = selections.get(kind);
  if (!byVerb) {
    byVerb = { create: new Map(), update: new Map(), delete: new Map() };
    selections.set(kind, byVerb);
  }
  let selected = byVerb[verb].get(subresource);
  if (!selected) {
    selected = admissionPlugins.filter(
      (plugin) => hasKind(plugin, kind) && hasVerb(plugin, verb) && hasSubresource(plugin, subresource),
    );
    byVerb[verb].set(subresource, selected);
  }
  return selected;
}

function hasKind({ kinds }: AdmissionPlugin, kind: AnyKind): boolean {
  return kinds?.some((one) => (typeof one === 'function' ? one(kind) : kindId(one) === kindId(kind))) ?? true;
}

function hasVerb(plugin: AdmissionPlugin, verb: AdmissionVerb): boolean {
  return plugin.verb === undefined ? verb !== 'delete' : plugin.verb === verb;
}

function hasSubresource({ subresources, exceptSubresources }: AdmissionPlugin, subresource: string): boolean {
  return (subresources?.includes(subresource) ?? true) && !exceptSubresources?.includes(subresource);
}
