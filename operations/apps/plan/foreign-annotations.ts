/** Finds the annotations of Argo CD and Flux that Gantry does not honour, and that decide what happens to data. */
import {
  argoAnnotations,
  entriesOf,
  fluxPrefix,
  hookDeletePolicies,
  hookStages,
} from '../../../api/kinds/applications/sync-annotations.ts';
import type { ApiError } from '../../../api/meta/api-error.ts';
import type { Manifest } from '../../apply/manifest.ts';
import { errorAt } from '../../apply/source-text.ts';

/** The sync options that Gantry honours, or that ask for what it does anyway, or only for fewer checks. */
const acceptedOption =
  /^((Prune|Delete)=(true|false|confirm)|(Replace|Force)=false|PrunePropagationPolicy=(fore|back)ground|(Validate|SkipDryRunOnMissingResource|PruneLast|ApplyOutOfSyncOnly|ServerSideApply|ClientSideApplyMigration|FailOnSharedResource|CreateNamespace|RespectIgnoreDifferences)=(true|false))$/;

const neverReplaces =
  'Gantry never deletes an object in order to change it; remove this, and make a job that must run again a hook';
const alwaysApplies =
  'Gantry would apply the object in every release; remove this, or move the object out of the application';

/** For each setting of Flux, the values that need nothing that Gantry lacks, and the advice for the others. */
const fluxSettings: Record<string, [accepted: string[], advice: string]> = {
  [`${fluxPrefix}prune`]: [['enabled', 'disabled'], 'use enabled or disabled'],
  [`${fluxPrefix}force`]: [['disabled'], neverReplaces],
  [`${fluxPrefix}reconcile`]: [['enabled'], alwaysApplies],
  [`${fluxPrefix}ssa`]: [['override', 'merge'], alwaysApplies],
  'fluxcd.io/ignore': [['false'], alwaysApplies],
  'flux.weave.works/ignore': [['false'], alwaysApplies],
};

/** Returns an error, with the file and line, for each such annotation or label of the manifest. */
export function unhonouredAnnotations({ object, place }: Manifest): ApiError[] {
  const errors: ApiError[] = [];
  const refuse = (field: string, key: string, value: string, advice: string): void => {
    errors.push(errorAt(place(`metadata.${field}[${key}]`), `${key}: ${value} is not supported: ${advice}`));
  };
  const requireAmong = (key: string, accepted: readonly string[]): void => {
    for (const entry of entriesOf(object, key))
      if (!accepted.includes(entry)) refuse('annotations', key, entry, `use one of ${accepted.join(', ')}`);
  };
  requireAmong(argoAnnotations.hook, [...hookStages, 'Skip']);
  requireAmong(argoAnnotations.deletePolicy, hookDeletePolicies);
  const wave = object.metadata.annotations?.[argoAnnotations.wave];
  if (wave !== undefined && !/^[+-]?\d+$/.test(wave))
    refuse('annotations', argoAnnotations.wave, wave, 'use an integer');
  for (const option of entriesOf(object, argoAnnotations.options).filter(
    (entry) => !acceptedOption.test(entry),
  ))
    refuse(
      'annotations',
      argoAnnotations.options,
      option,
      /^(Replace|Force)=/.test(option) ? neverReplaces : 'correct or remove this option',
    );
  for (const field of ['annotations', 'labels'] as const)
    for (const [key, [accepted, advice]] of Object.entries(fluxSettings)) {
      const value = object.metadata[field]?.[key];
      if (value !== undefined && !accepted.includes(String(value).toLowerCase()))
        refuse(field, key, value, advice);
    }
  return errors;
}
