/**
 * Describes an API request for admission webhooks and policies.
 *
 * The API can serve one object under several kinds and API versions. For example, every Gantry Task is also
 * served as a Pod. A webhook for Pods must therefore be called for Tasks too, and must receive them as Pods.
 * The `Form` type describes one such kind and version, and how to convert the object to and from it.
 */

import type { Operation } from '../../../kinds/admission/request-rules.ts';
import type { AnyKind } from '../../../kinds/define-kind.ts';
import { apiVersionOf, names } from '../../../kinds/names.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import type { Call } from '../../call.ts';
import { kindId } from '../../objects/keys.ts';
import type { ServedKind } from '../../objects/kind-table.ts';
import { validateObject } from '../../objects/object-validation.ts';
import { scaleKind, scaleOf } from '../../objects/scale-object.ts';
import { dropUnsetFields, withoutFormChanges } from '../../protobuf/normal-form.ts';

export interface GroupVersionKind {
  group: string;
  version: string;
  kind: string;
}

export interface GroupVersionResource {
  group: string;
  version: string;
  resource: string;
}

/** The new and the old object of an admission request. */
export interface Objects {
  object?: AnyObject | undefined;
  old?: AnyObject | undefined;
}

export interface Form {
  kind: GroupVersionKind;
  resource: GroupVersionResource;
  /** The served kind of the objects that `show` returns. Unset for a Scale, an Eviction and the like. */
  served?: ServedKind;
  /**
   * Converts the old and new versions of a custom resource to the API version that the admission webhook
   * expects, by calling the CRD's conversion webhook. Call this first: the `show` method below, which
   * produces the object to send to the admission webhook, expects converted input.
   */
  convert?(objects: Objects): Promise<Objects>;
  show(object: AnyObject): AnyObject;
  /**
   * Converts an object that a mutating webhook returned back to the kind and API version of the original
   * request. `shown` is the object that was sent to the webhook.
   */
  take(changed: AnyObject, shown: AnyObject): AnyObject | Promise<AnyObject>;
}

export interface Subject {
  call: Call;
  operation: Operation;
  /**
   * The kinds and API versions under which the API serves the object, such as Task and Pod. The one that the
   * request uses comes first.
   */
  forms: readonly [Form, ...Form[]];
  name: string;
  namespace: string | undefined;
  options: object | null;
  dryRun: boolean;
  /**
   * True if the request has no object that mutating webhooks can modify. This is the case for a delete
   * request, for example.
   */
  isFixed: boolean;
}

export function formsOf(call: Call, part: GroupVersionKind | undefined): Subject['forms'] {
  const { kind } = call.served;
  const others = call.backend.kinds
    .all()
    .filter((each) => each.kind !== kind && kindId(each.kind) === kindId(kind));
  const formOf = (served: ServedKind): Form => {
    const other = served.kind;
    const { group, version, plural } = other;
    const resource = { group, version, resource: plural };
    if (part) return { resource, kind: partKind(part, kind, other), ...identityForm };
    if (call.path.subresource === 'scale') return { resource, kind: scaleKind, ...scaleForm(kind) };
    const form = kind.conversion ? convertedForm(call, other) : viewForm(call, served);
    return { resource, kind: { group, version, kind: other.kind }, served, ...form };
  };
  return [formOf(call.served), ...others.map(formOf)];
}

/** Converts an object that admission has changed in its normal form back to the form of `original`. Modifies `changed`. */
export function takeChanges(
  form: Form,
  changed: AnyObject,
  original: AnyObject,
): AnyObject | Promise<AnyObject> {
  dropUnsetFields(changed);
  return form.take(withoutFormChanges(changed, form.show(original)), original);
}

const identityForm: Pick<Form, 'show' | 'take'> = { show: (object) => object, take: (changed) => changed };

/**
 * Translates the kind of a subresource's request body for an admission webhook. For example, an exec request
 * for a Task (`own`) has a body of kind TaskExecOptions (`part`). A webhook that is registered for Pods
 * (`other`) must receive PodExecOptions instead. A body such as Eviction is the same for Tasks and Pods, so
 * it needs no translation.
 */
function partKind(part: GroupVersionKind, own: AnyKind, other: AnyKind): GroupVersionKind {
  if (part.group !== own.group || !part.kind.startsWith(own.kind)) return part;
  const { group, version } = other;
  return { group, version, kind: other.kind + part.kind.slice(own.kind.length) };
}

function scaleForm(kind: AnyKind): Pick<Form, 'show' | 'take'> {
  return {
    show: (object) => scaleOf(kind, object),
    take: (changed, shown) => kind.scale!.withReplicas(shown, Number(changed.spec?.['replicas'] ?? 0)),
  };
}

function convertedForm(
  { backend, served, request }: Call,
  other: AnyKind,
): Pick<Form, 'convert' | 'show' | 'take'> {
  const convert = async (object: AnyObject, { version }: AnyKind): Promise<AnyObject> =>
    (await backend.converter.convert(served.kind, [object], { version, signal: request.signal }))[0]!;
  return {
    convert: async ({ object, old }) => ({
      object: object && (await convert(object, other)),
      old: old && (await convert(old, other)),
    }),
    show: identityForm.show,
    take: (changed) => convert(changed, served.kind),
  };
}

function viewForm({ served: { kind: own }, verb }: Call, served: ServedKind): Pick<Form, 'show' | 'take'> {
  const other = served.kind;
  if (own === other) return identityForm;
  const stored = (object: AnyObject, before?: AnyObject): AnyObject =>
    own.view ? own.view.store(object, before) : object;
  return {
    show: (object) => shownAs(other, stored(object)),
    take(changed, before) {
      if (!other.view) return shownAs(own, changed);
      // The webhook may have received the object as a different kind, such as a Pod instead of a Task.
      // Validate the mutated object before converting it back to its original kind. The webhook may have set
      // fields that exist only in the kind that it received, and validation after the conversion would not
      // check those fields.
      if (verb === 'create') validateObject(served, changed);
      return shownAs(own, other.view.store(changed, stored(before), { isDraft: verb === 'create' }));
    },
  };
}

function shownAs(kind: AnyKind, stored: AnyObject): AnyObject {
  return kind.view ? kind.view.show(stored) : { ...stored, apiVersion: apiVersionOf(kind), kind: kind.kind };
}

/**
 * Returns the namespace of the request. A request for a Namespace object counts as a request in that
 * namespace.
 */
export function namespaceOf({ path, served: { kind } }: Call, name: string): string | undefined {
  return path.namespace ?? (kindId(kind) === kindId(names.Namespace) ? name : undefined);
}
