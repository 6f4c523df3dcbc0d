/**
 * Indexes CustomResourceDefinitions (CRDs) by the names that they request or hold. The status of a CRD depends
 * only on the CRDs that compete for its names, so a reconcile can skip all others.
 */
import type { CustomResourceDefinition } from '../../kinds/custom/custom-resource-definition.ts';

export class DefinitionNames {
  readonly #namesByKey = new Map<string, string[]>();
  readonly #keysByName = new Map<string, Set<string>>();

  get keys(): string[] {
    return [...this.#namesByKey.keys()];
  }

  /** Records the names of a CRD, or forgets them if `definition` is undefined. */
  set(key: string, definition: CustomResourceDefinition | undefined): void {
    for (const name of this.#namesByKey.get(key) ?? []) {
      const keys = this.#keysByName.get(name);
      if (keys?.delete(key) && keys.size === 0) this.#keysByName.delete(name);
    }
    this.#namesByKey.delete(key);
    if (!definition) return;
    const names = namesOf(definition);
    this.#namesByKey.set(key, names);
    for (const name of names)
      this.#keysByName.set(name, (this.#keysByName.get(name) ?? new Set<string>()).add(key));
  }

  /** Returns `keys` and the CRDs that compete with them for a name, directly or through other CRDs. */
  withCompetitors(keys: Iterable<string>): Set<string> {
    const found = new Set(keys);
    // The iteration also visits the keys that it adds.
    for (const key of found)
      for (const name of this.#namesByKey.get(key) ?? [])
        for (const other of this.#keysByName.get(name) ?? []) found.add(other);
    return found;
  }
}

function namesOf({ spec, status }: CustomResourceDefinition): string[] {
  const { kind } = spec.names;
  const given = [spec.names, status?.acceptedNames].flatMap((names) =>
    names ? [names.plural, names.singular, names.kind, names.listKind, ...(names.shortNames ?? [])] : [],
  );
  return [kind.toLowerCase(), `${kind}List`, ...given].flatMap((name) =>
    name ? `${spec.group}/${name}` : [],
  );
}
