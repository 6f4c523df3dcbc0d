/**
 * Converts custom resources between API versions when they are read from or written to the store, as
 * Kubernetes does. A request is processed in the API version of its URL. Objects that it reads are converted
 * from their stored version. Objects that it writes are converted to the current storage version.
 *
 * Invariant: if a kind has a conversion webhook, only that webhook changes the apiVersion of its objects.
 */
import type { AnyKind, ConversionWebhook } from '../../kinds/define-kind.ts';
import { apiVersionOf } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { CachedObject } from './cached-object.ts';
import type { KindTable } from './kind-table.ts';

export interface VersionConverterParts {
  kinds: KindTable;
  /** Calls the conversion webhook and returns the objects in `apiVersion`, in the same order. */
  callWebhook(
    objects: readonly AnyObject[],
    call: { conversion: ConversionWebhook; apiVersion: string; signal: AbortSignal },
  ): Promise<AnyObject[]>;
}

/**
 * Converts custom resources between API versions. Every method throws ApiError InternalError if the
 * conversion webhook fails.
 */
export class VersionConverter {
  readonly #parts: VersionConverterParts;

  constructor(parts: VersionConverterParts) {
    this.#parts = parts;
  }

  /** Converts stored objects to the API version that `kind` specifies, and returns them in the same order. */
  async readAll(
    kind: AnyKind,
    stored: readonly CachedObject[],
    signal?: AbortSignal,
  ): Promise<CachedObject[]> {
    if (!kind.conversion) return stored.map((object) => object.inVersion(kind));
    const objects = stored.map((object) => this.#withStoredDefaults(kind, object).parse());
    const converted = await this.convert(kind, objects, { version: kind.version, signal });
    return stored.map(({ key, revision }, index) =>
      new CachedObject(key, revision, Buffer.from(JSON.stringify(converted[index]))).inVersion(kind),
    );
  }

  async read(kind: AnyKind, stored: CachedObject, signal?: AbortSignal): Promise<CachedObject> {
    const [object] = await this.readAll(kind, [stored], signal);
    return object!;
  }

  /** Converts an object to its kind's storage version. */
  async toStorage(kind: AnyKind, object: AnyObject): Promise<AnyObject> {
    const [stored] = await this.convert(kind, [object], { version: kind.storageVersion ?? kind.version });
    return stored!;
  }

  /**
   * Converts objects to `version`, calling the webhook only for objects in a different version. Returns them
   * unchanged if the kind has no webhook.
   */
  async convert(
    { group, conversion }: AnyKind,
    objects: readonly AnyObject[],
    { version, signal = new AbortController().signal }: { version: string; signal?: AbortSignal | undefined },
  ): Promise<AnyObject[]> {
    if (!conversion) return [...objects];
    const apiVersion = apiVersionOf({ group, version });
    const others = objects.filter((object) => object.apiVersion !== apiVersion);
    const converted = await this.#parts.callWebhook(others, { conversion, apiVersion, signal });
    let next = 0;
    return objects.map((object) => (object.apiVersion === apiVersion ? object : converted[next++]!));
  }

  /**
   * Applies the current defaults of the object's stored API version before conversion. The conversion webhook
   * may rely on defaults that were added to the CRD after the object was written.
   */
  #withStoredDefaults({ group, plural }: AnyKind, object: CachedObject): CachedObject {
    const served = this.#parts.kinds.byPlural(group, object.storedVersion, plural);
    return served ? object.inVersion(served.kind) : object;
  }
}
