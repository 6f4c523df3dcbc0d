/**
 * Shared informers that outlive the controllers that use them. A controller may stop and start again, for
 * example when it regains leadership. It then reuses the already filled caches instead of waiting for a full
 * relist.
 */
import type { Resource } from '../api/kinds/resources.ts';
import type { KubeObject } from '../api/meta/object-meta.ts';
import { type ChangeHandler, Informer, type InformerOptions } from './informer.ts';
import type { IndexFunction, ObjectReader } from './object-cache.ts';
import type { ReflectorState } from './reflector.ts';

interface SharedOptions extends Omit<InformerOptions<KubeObject>, 'resource' | 'scope' | 'transform'> {
  /** The informer's `transform` for each kind that has one. */
  transforms?: ReadonlyMap<object, (object: KubeObject) => KubeObject>;
}

export class SharedInformers {
  readonly #options: SharedOptions;
  readonly #informers = new Map<string, Informer<KubeObject>>();

  constructor(options: SharedOptions) {
    this.#options = options;
  }

  /**
   * Gives one consumer access to the shared informer for a kind, by returning a wrapper around that informer.
   * Stopping the wrapper removes only this consumer's handlers. The shared informer keeps running.
   */
  borrow<T extends KubeObject>(resource: Resource<T>): Informer<T> {
    const key = keyOf(resource);
    const origin = this.#informers.get(key) ?? this.#create(resource);
    this.#informers.set(key, origin);
    // The cast is safe. The informer is stored under a key that is derived from the resource, so its object
    // type is always the resource's type `T`.
    return new BorrowedInformer<T>(origin as unknown as Informer<T>, { ...this.#options, resource });
  }

  #create(resource: Resource<KubeObject>): Informer<KubeObject> {
    const transform = this.#options.transforms?.get(resource);
    return new Informer({ ...this.#options, resource, ...(transform && { transform }) });
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#informers.values()].map((informer) => informer.stop()));
    this.#informers.clear();
  }
}

function keyOf({ apiVersion, plural }: Pick<Resource<KubeObject>, 'apiVersion' | 'plural'>): string {
  return `${apiVersion}/${plural}`;
}

class BorrowedInformer<T extends KubeObject> extends Informer<T> {
  readonly #origin: Informer<T>;
  readonly #unsubscribes: (() => void)[] = [];

  constructor(origin: Informer<T>, options: InformerOptions<T>) {
    super(options);
    this.#origin = origin;
  }

  override get cache(): ObjectReader<T> {
    return this.#origin.cache;
  }

  override get hasSynced(): boolean {
    return this.#origin.hasSynced;
  }

  override get state(): ReflectorState {
    return this.#origin.state;
  }

  override get resourceVersion(): string | undefined {
    return this.#origin.resourceVersion;
  }

  override whenSynced(): Promise<void> {
    return this.#origin.whenSynced();
  }

  override addIndex(name: string, valuesOf: IndexFunction<T>): void {
    this.#origin.addIndex(name, valuesOf);
  }

  override onChange(handler: ChangeHandler<T>): () => void {
    const leave = this.#origin.onChange(handler);
    this.#unsubscribes.push(leave);
    return leave;
  }

  override onList(handler: (isRestored: boolean) => void): () => void {
    const leave = this.#origin.onList(handler);
    this.#unsubscribes.push(leave);
    return leave;
  }

  override start(): this {
    this.#origin.start();
    return this;
  }

  override async stop(): Promise<void> {
    for (const leave of this.#unsubscribes.splice(0)) leave();
  }
}
