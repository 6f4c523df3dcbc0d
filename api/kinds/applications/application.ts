/**
 * Application is a named set of objects. With `spec.source`, a deployer task releases each commit of a Git repository.
 * Without it, `gantry apply` records what it deploys (design 0118).
 */

import { durationError, durationMs } from '../../../lib/duration.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { conditionOf } from '../../meta/conditions.ts';
import { dnsLabelError, isRelativePath } from '../../meta/names.ts';
import { notifyCauses } from '../alerts/notify-rules.ts';
import { forbidden, objectNameCauses } from '../causes.ts';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { names } from '../names.ts';
import { applicationFinalizer, deployerName } from './application-names.ts';
import { type Application, applicationShape } from './application-shapes.ts';
import { conditionTypes, currentRelease, shortCommit } from './application-state.ts';
import { unisolatedWarning, withheldValuesWarning } from './preview-isolation.ts';

export const applicationKind = defineKind<Application>({
  ...names.Application,
  schema: applicationShape,
  columns: [
    nameColumn,
    integerColumn('Release', 'The number of the running release.', ({ status }) => status.release),
    textColumn('Commit', 'The commit of the running release.', ({ status }) =>
      shortCommit(currentRelease(status)?.commit ?? ''),
    ),
    textColumn(
      'Last release',
      'The phase of the newest release.',
      ({ status }) => status.releases?.at(-1)?.phase,
    ),
    integerColumn('Objects', 'The number of objects.', ({ status }) => status.objects?.length ?? 0),
    ageColumn,
    wideOnly(textColumn('Source', 'The Git repository.', ({ spec }) => spec.source?.url ?? '')),
    wideOnly(
      textColumn(
        'Message',
        'What the deployer is doing, or how its last release ended.',
        ({ status }) =>
          conditionOf(status.conditions, conditionTypes.released)?.message?.split('\n')[0] ?? '',
      ),
    ),
  ],
  strategy: {
    nameError,
    applyDefaults: isolateNewPreviews,
    validate: applicationCauses,
    warnings: ({ spec }) => [unisolatedWarning(spec) ?? [], withheldValuesWarning(spec) ?? []].flat(),
    beginDeletion,
  },
});

/** Previews from an earlier version may depend on production, so they stay as they are until their owner chooses. */
function isolateNewPreviews({ spec: { previews } }: Application, old?: Application): void {
  const before = old?.spec.previews;
  if (previews && (!before || before.isolated !== undefined)) previews.isolated ??= true;
}

/** An application has the name of its Compose project, which may contain `_`. */
function nameError(name: string): string | undefined {
  return dnsLabelError(name.replaceAll('_', '-'));
}

function beginDeletion(application: Application, old: Application): void {
  const { metadata, spec, status } = application;
  const { finalizers = [] } = metadata;
  if (old.metadata.deletionTimestamp !== undefined || !(spec.source || status.objects?.length)) return;
  metadata.finalizers = [...new Set([...finalizers, applicationFinalizer])];
  // The garbage collector soon removes the finalizer of --cascade=orphan, so record the choice in the status.
  if (!finalizers.includes('orphan')) return;
  // Helm's records stay with the objects, so that Helm can go on managing them.
  const releases = status.releases?.map(({ helmRevision: _revision, ...release }) => release);
  application.status = { ...status, objects: [], ...(releases && { releases }) };
}

function applicationCauses(application: Application): Cause[] {
  return [...deliveryCauses(application), ...notifyCauses(application.spec.notify, 'spec.notify')];
}

function deliveryCauses({ metadata, spec }: Application): Cause[] {
  const { source, previews, values, timeout, drift, serviceAccountName } = spec;
  if (!source)
    return Object.entries({ previews, values, drift: drift === 'Revert' }).flatMap(([field, value]) =>
      value ? forbidden(`spec.${field}`, 'applies only to an application with spec.source') : [],
    );
  const { url, ref, paths, secretName, interval } = source;
  return [
    ...causeIf('metadata.name', dnsLabelError(metadata.name, 63 - deployerName('').length)),
    ...causeIf('spec.source.url', urlError(url)),
    ...causeIf('spec.source.ref', ref !== undefined && refError(ref)),
    ...pathCauses(paths, 'spec.source.paths'),
    ...(secretName === undefined ? [] : objectNameCauses(secretName, 'spec.source.secretName')),
    ...causeIf('spec.source.interval', secondsError(interval)),
    ...causeIf('spec.timeout', secondsError(timeout)),
    ...objectNameCauses(serviceAccountName, 'spec.serviceAccountName'),
    ...(previews?.branches ?? []).flatMap((pattern, index) =>
      causeIf(`spec.previews.branches[${index}]`, refError(pattern.replaceAll('*', 'x'))),
    ),
    ...pathCauses(previews?.paths ?? [], 'spec.previews.paths'),
  ];
}

function secondsError(text: string): string | undefined {
  return (
    durationError(text, 24 * 3_600_000) ?? (durationMs(text)! < 1000 ? 'must be at least 1s' : undefined)
  );
}

function urlError(url: string): string | undefined {
  if (/^\w[\w.-]*@\w[\w.-]*:[^\s:]\S*$/.test(url)) return undefined;
  if (!/^(https?|ssh|git):\/\/[\w[]\S*$/.test(url) || !URL.canParse(url))
    return 'must be a URL that the nodes can reach, such as https://git.example.com/team/shop.git or git@git.example.com:team/shop.git';
  const { protocol, username, password } = new URL(url);
  // Git servers also accept a token in place of the user name.
  return password || (username && protocol !== 'ssh:')
    ? 'must not contain credentials, because viewers can read it; put them in the Secret that spec.source.secretName names'
    : undefined;
}

function refError(ref: string): string | undefined {
  return /^[-/]|[\s~^:?*[\\]|\.\.|@\{|\/$/.test(ref) ? 'is not a valid name of a branch or tag' : undefined;
}

function pathCauses(paths: readonly string[], field: string): Cause[] {
  return paths.flatMap((path, index) =>
    causeIf(
      `${field}[${index}]`,
      (path.startsWith('/') || !isRelativePath(`root/${path}`)) &&
        'must be a relative path inside the repository',
    ),
  );
}
