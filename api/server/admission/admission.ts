/**
 * Built-in admission: checks that depend on the requesting user or on other objects, not only on the object
 * itself. Runs the plugins of plugins.ts for every write of every kind.
 */

import { getOrCreate } from '../../../lib/maps.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import {
  type AdmissionPlugin,
  type AdmissionStage,
  type AdmissionVerb,
  admissionPlugins,
  mainResource,
} from './plugins.ts';

/** A create, or an update if `old` is given. Plugins may set default values on `object`. */
interface Write {
  object: AnyObject;
  old?: AnyObject | undefined;
}

/** Runs the main stage, which is synchronous. Throws ApiError Forbidden or Invalid. */
export function admit(call: Call, object: AnyObject, old?: AnyObject): void {
  void admitAt('main', call, { object, old });
}

/** Runs one stage. Returns a promise only if a plugin does, so that other requests keep their turn. */
export function admitAt(stage: AdmissionStage, call: Call, write: Write): Promise<void> | undefined {
  const plugins = pluginsFor(call.served.kind, write.old ? 'update' : 'create', call.path.subresource).get(
    stage,
  );
  return plugins && runInOrder(plugins, call, write);
}

function runInOrder(
  plugins: readonly AdmissionPlugin[],
  call: Call,
  write: Write,
): Promise<void> | undefined {
  for (const plugin of plugins) {
    // A plugin that requires `old` is selected only for updates.
    const result = applies(plugin, call) && plugin.run(call, write.object, write.old as AnyObject);
    if (result instanceof Promise)
      return result.then(() => runInOrder(plugins.slice(plugins.indexOf(plugin) + 1), call, write));
  }
  return undefined;
}

/** Returns whether an update needs more than the main stage. */
export function hasSlowAdmission(call: Call): boolean {
  for (const [stage, plugins] of pluginsFor(call.served.kind, 'update', call.path.subresource))
    if (stage !== 'main' && plugins.some((plugin) => applies(plugin, call))) return true;
  return false;
}

function applies({ when }: AdmissionPlugin, call: Call): boolean {
  return when?.(call) ?? true;
}

/** Throws ApiError Forbidden if the user may not delete the object. */
export function admitDeletion(call: Call, object: AnyObject): void {
  const plugins = pluginsFor(call.served.kind, 'delete', call.path.subresource).get('main') ?? [];
  void runInOrder(plugins, call, { object, old: object });
}

type Selection = ReadonlyMap<AdmissionStage, readonly AdmissionPlugin[]>;

/** The keys of the maps are subresources. The verb table has already refused unknown ones, so the maps stay small. */
const selections = new WeakMap<AnyKind, Record<AdmissionVerb, Map<string, Selection>>>();

/** Returns the plugins that apply to a request, in the order in which they run. */
export function pluginsFor(kind: AnyKind, verb: AdmissionVerb, subresource = mainResource): Selection {
  const byVerb = getOrCreate(selections, kind, () => ({
    create: new Map(),
    update: new Map(),
    delete: new Map(),
  }));
  return getOrCreate(byVerb[verb], subresource, () => {
    const plugins = admissionPlugins.filter(
      (plugin) => hasKind(plugin, kind) && hasVerb(plugin, verb) && hasSubresource(plugin, subresource),
    );
    return Map.groupBy(plugins, ({ stage = 'main' }) => stage);
  });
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
