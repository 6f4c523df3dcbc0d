/**
 * Extends garbage collection to custom resources. It starts an informer for each CustomResourceDefinition and
 * stops it when the definition is deleted, while all other controllers keep running.
 */
import { CustomResourceDefinition } from '../../../api/kinds/resources.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { type ControllerDefinition, controller, type Source } from '../../../client/controller.ts';
import { type Change, Informer, type InformerOptions } from '../../../client/informer.ts';
import { sameJson } from '../../../lib/json.ts';
import { customResources } from '../custom-resources.ts';
import type { CollectedKinds } from './collected-kinds.ts';
import { collect, collectorConcurrency } from './garbage-collector.ts';

type Options = Omit<InformerOptions<KubeObject>, 'resource'>;

export class CustomKindCollector {
  readonly #kinds: CollectedKinds;
  readonly #options: Options;
  /** The watched kinds, by the name of their definition. */
  readonly #watched = new Map<string, { informer: Informer<KubeObject>; remove: () => void }>();

  constructor(kinds: CollectedKinds, options: Options) {
    this.#kinds = kinds;
    this.#options = options;
  }

  /** Returns one controller for all custom kinds. Its keys have the form `DEFINITION/OBJECT-KEY`. */
  controller(): ControllerDefinition {
    const definition = controller(CustomResourceDefinition)
      .options({ name: 'garbage-collector-custom', concurrency: collectorConcurrency })
      .reconcileKey(async (key, { client }) => {
        const slash = key.indexOf('/');
        const informer = this.#watched.get(key.slice(0, slash))?.informer;
        const object = informer?.cache.get(key.slice(slash + 1));
        return (
          informer && object && collect(object, { resource: informer.resource, kinds: this.#kinds, client })
        );
      });
    const follow: Source = (informers, _caches, enqueue) =>
      informers.informer(CustomResourceDefinition).onChange((change) => this.#follow(change, enqueue));
    return { ...definition, sources: [follow] };
  }

  /** Stops the informers. Call it after the controller has stopped. */
  async stop(): Promise<void> {
    await Promise.all([...this.#watched.values()].map(({ informer }) => informer.stop()));
  }

  async #follow(
    { type, object }: Change<CustomResourceDefinition>,
    enqueue: (key: string) => void,
  ): Promise<void> {
    const { name } = object.metadata;
    const [resource] = type === 'deleted' ? [] : customResources([object]);
    const before = this.#watched.get(name);
    if (sameJson(resource, before?.informer.resource)) return;
    before?.remove();
    this.#watched.delete(name);
    if (resource) {
      const informer = new Informer({ ...this.#options, resource });
      const remove = this.#kinds.add(informer, (key) => enqueue(`${name}/${key}`));
      this.#watched.set(name, { informer: informer.start(), remove });
    }
    await before?.informer.stop();
  }
}
