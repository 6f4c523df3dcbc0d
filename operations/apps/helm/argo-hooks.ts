/** Turns the Argo CD hooks of a chart into Helm's, which would otherwise apply them as ordinary objects. Pure functions. */
import { hookAnnotation } from '../../../api/kinds/applications/application-names.ts';
import { argoAnnotations, entriesOf } from '../../../api/kinds/applications/sync-annotations.ts';
import type { Manifest } from '../../apply/manifest.ts';
import { errorAt } from '../../apply/source-text.ts';
import { deletePolicyAnnotation, isChartHook, withAnnotations } from './chart-hooks.ts';

const eventsByStage = new Map([
  ['PreSync', ['pre-install', 'pre-upgrade']],
  ['Sync', ['post-install', 'post-upgrade']],
  ['PostSync', ['post-install', 'post-upgrade']],
  ['PreDelete', ['pre-delete']],
  ['PostDelete', ['post-delete']],
  ['Skip', []],
]);

/** A chart that marks an object for both tools means Helm's annotations for Helm. */
export function withHelmHooks(manifests: readonly Manifest[], onWarning: (text: string) => void): Manifest[] {
  return manifests.flatMap((manifest) => {
    const { object } = manifest;
    if (isChartHook(object)) return [manifest];
    const stages = entriesOf(object, argoAnnotations.hook);
    const [wave = '0'] = entriesOf(object, argoAnnotations.wave);
    if (stages.length === 0) {
      if (wave !== '0')
        onWarning(`Helm applies a chart's objects in its own order, not by ${argoAnnotations.wave}`);
      return [manifest];
    }
    // Argo CD applies such a hook together with the other objects, as Helm does, and a workload may wait for it.
    if (stages.join() === 'Sync' && object.metadata.name) return [manifest];
    const unknown = stages.find((stage) => !eventsByStage.has(stage));
    if (unknown !== undefined)
      throw errorAt(manifest.place('metadata.annotations'), `Helm has no hook like Argo CD's ${unknown}`);
    const events = new Set(stages.flatMap((stage) => eventsByStage.get(stage)!));
    if (events.size === 0) return [];
    const policies = entriesOf(object, argoAnnotations.deletePolicy).map((policy) =>
      policy.replace(/\B[A-Z]/g, '-$&').toLowerCase(),
    );
    const hook = withAnnotations(object, {
      [hookAnnotation]: [...events].join(),
      'helm.sh/hook-weight': wave,
      ...(policies.length > 0 && { [deletePolicyAnnotation]: policies.join() }),
    });
    // Helm finds a hook by its name.
    const { generateName = '', ...metadata } = hook.metadata;
    const name = metadata.name || generateName.replace(/[-.]+$/, '');
    return [{ ...manifest, object: { ...hook, metadata: { ...metadata, name } } }];
  });
}
