/** Reads the annotations by which Argo CD, Flux and Helm order a release and protect objects. Pure functions. */
import type { KubeObject } from '../../meta/object-meta.ts';
import { hookAnnotation, resourcePolicyAnnotation } from './application-names.ts';

type Annotated = Pick<KubeObject, 'metadata'>;

export const argoAnnotations = {
  hook: 'argocd.argoproj.io/hook',
  deletePolicy: 'argocd.argoproj.io/hook-delete-policy',
  wave: 'argocd.argoproj.io/sync-wave',
  options: 'argocd.argoproj.io/sync-options',
} as const;

export const fluxPrefix = 'kustomize.toolkit.fluxcd.io/';

const releaseStages = ['PreSync', 'Sync', 'PostSync'] as const;
export const hookStages = [...releaseStages, 'SyncFail', 'PreDelete', 'PostDelete'] as const;
export type HookStage = (typeof hookStages)[number];

export const hookDeletePolicies = ['BeforeHookCreation', 'HookSucceeded', 'HookFailed'] as const;

const helmStages = new Map<string, HookStage>([
  ['pre-install', 'PreSync'],
  ['pre-upgrade', 'PreSync'],
  ['post-install', 'PostSync'],
  ['post-upgrade', 'PostSync'],
  ['pre-delete', 'PreDelete'],
  ['post-delete', 'PostDelete'],
]);

/** Returns the entries of an annotation that holds a list. The manifest need not have been validated. */
export function entriesOf({ metadata }: Annotated, annotation: string): string[] {
  return String(metadata.annotations?.[annotation] ?? '').match(/[^\s,]+/g) ?? [];
}

/** Argo CD ignores Helm's hook annotation on an object that has its own. */
export function isHelmHook(object: Annotated): boolean {
  return object.metadata.annotations?.[hookAnnotation] !== undefined && !isArgoHook(object);
}

export function isArgoHook(object: Annotated): boolean {
  return entriesOf(object, argoAnnotations.hook).length > 0;
}

/** Returns the stages in which a hook runs. There are none for `Skip`, or for Helm's tests. */
export function hookStagesOf(object: Annotated): HookStage[] {
  if (isHelmHook(object)) return helmStagesOf(object);
  const entries = entriesOf(object, argoAnnotations.hook);
  return hookStages.filter((stage) => entries.includes(stage));
}

export function runsInRelease(object: Annotated): boolean {
  return releaseStages.some((stage) => hookStagesOf(object).includes(stage));
}

export function hasDeletePolicy(object: Annotated, policy: (typeof hookDeletePolicies)[number]): boolean {
  return (
    entriesOf(object, argoAnnotations.deletePolicy).includes(policy) ||
    (policy === 'HookSucceeded' && entriesOf(object, 'helm.sh/hook-delete-policy').includes('hook-succeeded'))
  );
}

export function waveOf({ metadata }: Annotated): number {
  return Number(metadata.annotations?.[argoAnnotations.wave]) || 0;
}

export function helmStagesOf(object: Annotated): HookStage[] {
  return entriesOf(object, hookAnnotation).flatMap((event) => helmStages.get(event) ?? []);
}

export function helmWeightOf({ metadata }: Annotated): number {
  return Number(metadata.annotations?.['helm.sh/hook-weight']) || 0;
}

/** Returns the value of one of Flux's settings, which can be a label or an annotation, in lower case. */
function fluxSettings({ metadata }: Annotated, name: string): string[] {
  return [metadata.annotations, metadata.labels].flatMap((entries) => {
    const value = entries?.[`${fluxPrefix}${name}`];
    return value === undefined ? [] : String(value).toLowerCase();
  });
}

/** Returns the annotation that protects an object from pruning, or from the deletion of its application. */
export function keepingMark(object: Annotated, occasion: 'Prune' | 'Delete'): string | undefined {
  if (object.metadata.annotations?.[resourcePolicyAnnotation] === 'keep')
    return `${resourcePolicyAnnotation}: keep`;
  const option = entriesOf(object, argoAnnotations.options).find((entry) =>
    [`${occasion}=false`, `${occasion}=confirm`].includes(entry),
  );
  if (option) return `${argoAnnotations.options}: ${option}`;
  const setting = ['prune', 'reconcile'].find((name) => fluxSettings(object, name).includes('disabled'));
  return setting && `${fluxPrefix}${setting}: disabled`;
}
