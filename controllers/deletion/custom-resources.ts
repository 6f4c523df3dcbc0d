/** Lists a cluster's custom resource types, for the controllers that operate on every kind. */
import { apiVersionOf } from '../../api/kinds/names.ts';
import { builtinResources, type CustomResourceDefinition, type Resource } from '../../api/kinds/resources.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';

const builtIn = new Set(builtinResources.map(({ group, plural }) => `${group}/${plural}`));

/**
 * Returns one resource per established CustomResourceDefinition (CRD). One version is enough, because all
 * versions expose the same objects. CRDs that duplicate a built-in kind are ignored.
 */
export function customResources(definitions: readonly CustomResourceDefinition[]): Resource<KubeObject>[] {
  return definitions
    .filter(
      ({ spec, status }) =>
        isConditionTrue(status?.conditions, 'Established') &&
        !builtIn.has(`${spec.group}/${spec.names.plural}`),
    )
    .flatMap(({ spec: { group, names, scope, versions } }) => {
      const served = versions.filter(({ served }) => served);
      const version = (served.find(({ storage }) => storage) ?? served[0])?.name;
      if (version === undefined) return [];
      const { plural, kind, singular = kind.toLowerCase() } = names;
      const apiVersion = apiVersionOf({ group, version });
      const namespaced = scope === 'Namespaced';
      return [
        { group, version, apiVersion, kind, plural, singular, shortNames: [], categories: [], namespaced },
      ];
    });
}
