/**
 * A server-side dry run of manifests, one object after another. A dry run stores nothing, so the API server
 * does not know the kinds, namespaces and WorkflowTemplates that earlier objects would have created.
 */
import { Namespace } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import { type Applied, type ApplySettings, applyTogether } from './apply-objects.ts';
import type { DesiredObject } from './manifest-objects.ts';
import { PendingTemplates } from './pending-templates.ts';

export class ServerDryRun {
  readonly #client: Client;
  readonly #settings: ApplySettings;
  readonly #templates: PendingTemplates;
  readonly #newNamespaces = new Set<string>();

  /** `settings.parameters` must request a dry run. */
  constructor(client: Client, settings: ApplySettings) {
    this.#client = client;
    this.#settings = settings;
    this.#templates = new PendingTemplates(client);
  }

  /** Returns what applying the object would do. An error names the file and line that caused it. */
  async apply(wanted: DesiredObject): Promise<Applied> {
    return this.#templates.dryRun(wanted, (one) => this.#send(one));
  }

  async #send(wanted: DesiredObject): Promise<Applied> {
    const missing = this.#missingFor(wanted);
    const settings = { ...this.#settings, clientDryRun: missing !== undefined };
    const applied = (await applyTogether(this.#client, [wanted], settings))[0]!;
    if (!applied.before && wanted.resource.kind === Namespace.kind)
      this.#newNamespaces.add(applied.object.metadata.name);
    if (missing === undefined) return applied;
    return {
      ...applied,
      unvalidatedFor: missing,
      warning: `was not validated, because its ${missing} does not exist yet`,
    };
  }

  #missingFor({ resource, object }: DesiredObject): 'kind' | 'namespace' | undefined {
    // A resource has no verbs only if discovery lacks it, and a CustomResourceDefinition in the manifests defines it.
    if (resource.verbs.length === 0) return 'kind';
    return this.#newNamespaces.has(object.metadata.namespace ?? '') ? 'namespace' : undefined;
  }
}
