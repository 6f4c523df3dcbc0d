/** The schema of Application, and the types that follow from it. application.ts defines the kind. */

import type { Static } from 'typebox';
import { notificationsShape, notifyShape } from '../alerts/notify.ts';
import { names } from '../names.ts';
import {
  closedObject,
  conditionsShape,
  count,
  describedObject,
  durationText,
  flag,
  list,
  objectShape,
  oneOf,
  optional,
  stringMap,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { deployerAccount, maxCommitStatuses, maxObjects, maxPreviews } from './application-names.ts';

const pathsShape = (description: string) =>
  list(
    text('A path relative to the root of the repository.', { minLength: 1, maxLength: 1024 }),
    description,
    {
      minItems: 1,
      maxItems: 32,
    },
  );

const sourceShape = describedObject(
  'The Git repository from which the cluster deploys the application. If unset, gantry apply deploys it, or it was created from a template.',
  {
    url: text('The URL of the Git repository: https://, http://, ssh://, git://, or USER@HOST:PATH.', {
      minLength: 1,
      maxLength: 2048,
    }),
    ref: optional(
      text("The branch or tag to follow. Defaults to the repository's default branch.", {
        minLength: 1,
        maxLength: 255,
      }),
    ),
    paths: withDefault(
      pathsShape(
        'What to deploy: Compose files, of which later ones override earlier ones; files or folders of manifests; a Kustomization; or a Helm chart followed by its values files.',
      ),
      ['.'],
    ),
    secretName: optional(
      text(
        'A Secret with the credentials for the repository: username and password, or ssh-privatekey and known_hosts. Its key ca.crt replaces the trusted certificate authorities. With the key commit-status-token, the deployer posts the result of each commit to the Git server.',
      ),
    ),
    interval: withDefault(durationText('The time between two checks for a new commit.'), '30s'),
  },
);

const previewsShape = describedObject(
  'Deploys each matching branch into a namespace of its own, which is deleted with its volumes when the branch is.',
  {
    branches: list(
      text('A branch name, in which * matches any text.', { minLength: 1, maxLength: 255 }),
      'The branches that get a preview.',
      { minItems: 1, maxItems: 32 },
    ),
    paths: optional(pathsShape('What a preview deploys. Defaults to spec.source.paths.')),
    values: optional(
      stringMap(
        'The values of a preview, in place of spec.values. If unset, an isolated preview has none, and any other has spec.values.',
      ),
    ),
    isolated: optional(
      flag(
        "Whether a preview is denied spec.values, connections to the tasks of the application's namespace, and the labels of that namespace that restrict nothing. Defaults to true, but stays unset, which means false, for previews that are older than this field.",
      ),
    ),
  },
);

const specShape = describedObject('Where the application comes from, and how it is released.', {
  source: optional(sourceShape),
  values: optional(stringMap('The variables of the Compose files, or the values of the Helm chart.')),
  serviceAccountName: withDefault(
    text('The service account with whose permissions the deployer clones, builds and applies.'),
    deployerAccount,
  ),
  timeout: withDefault(
    durationText(
      'How long the workloads of a release may take to become ready before the release is rolled back. The time of a staged release does not count.',
    ),
    '10m',
  ),
  waitBeforePostHooks: optional(
    flag(
      "Whether a chart's workloads must be ready before its post-install, post-upgrade and post-rollback hooks run, as with helm --wait. The deployer sets it for an application that a version of Gantry before 0.3 has released.",
    ),
  ),
  notify: optional(notifyShape),
  drift: withDefault(
    oneOf(
      ['Report', 'Revert'],
      'What the deployer does with an object that no longer matches the running release.',
    ),
    'Report',
  ),
  previews: optional(previewsShape),
});

const memberShape = closedObject({
  apiVersion: text('The API version of the object.'),
  kind: text('The kind of the object.'),
  namespace: optional(text('The namespace of the object. Unset if it is cluster-scoped.')),
  name: text('The name of the object.'),
  run: optional(
    flag(
      'Whether the object is a hook or a run, such as a migration, which may be deleted once it has finished.',
    ),
  ),
  kept: optional(text('Why the object is still listed, although the running release does not have it.')),
  prunePending: optional(
    flag('Whether the object is still to be deleted, which the deployer does once nothing uses it.'),
  ),
});

const releaseShape = closedObject({
  number: count('The number of the release. The first is 1.', { minimum: 1 }),
  time: time('When the release began.'),
  phase: oneOf(
    ['Underway', 'Succeeded', 'Applied', 'Rejected', 'RollingBack', 'RolledBack', 'Failed', 'Superseded'],
    'Applied: the objects were written, and the command did not wait for them. Rejected: the release failed before it changed anything. RolledBack: it failed, and the previous release was restored. Failed: it failed, and its objects are still in place.',
  ),
  commit: optional(text('The ID of the Git commit.')),
  subject: optional(text("The first line of the commit's message.")),
  author: optional(text("The name of the commit's author.")),
  template: optional(text('The template of the catalog from which the objects were rendered.')),
  values: optional(stringMap("The template's parameters that were set, and those that cannot change.")),
  notes: optional(text("The template's instructions for using the application.")),
  restores: optional(count('For a rollback, the number of the release that it returns to.')),
  helmRevision: optional(count('For a chart, the revision of the Helm release, as helm history shows it.')),
  deletionHooks: optional(flag('Whether the release has hooks that gantry app delete runs.')),
  message: optional(text('Why the release failed.')),
  warnings: optional(list(text('A warning.'), 'What the release could not do as its files say.')),
  images: optional(
    list(
      text('An image that is pinned by digest.'),
      'The stored images that a rollback to the release needs.',
    ),
  ),
  uploads: optional(
    list(text('The name of an Upload.'), 'The Uploads that a rollback to the release needs.'),
  ),
});

const previewShape = closedObject({
  branch: text('The name of the branch.'),
  namespace: text('The namespace of the preview.'),
  commit: optional(text('The commit that the preview runs.')),
  urls: optional(list(text('A URL.'), 'The URLs of the preview.')),
  message: optional(text('Why the preview does not run the newest commit of its branch.')),
});

const commitStatusShape = closedObject({
  ref: text('The name of the branch or tag.'),
  preview: flag('Whether the status is that of a preview.'),
  commit: text('The ID of the Git commit.', {
    pattern: '^[0-9a-f]{40,64}$',
    expected: 'the full ID of a commit',
  }),
  state: oneOf(
    ['Pending', 'Succeeded', 'Failed', 'Superseded'],
    'Superseded: a newer commit, a rollback or the deletion of the branch came before the release ended.',
  ),
  description: text('The text that the Git server shows.'),
  url: optional(text('The URL to which the Git server links.')),
  posted: flag('Whether the Git server has accepted the status.'),
});

const idleShape = describedObject(
  'What the deployer saw when it had nothing to do. The controllers stop its task while they see the same, and remove this field to wake it.',
  {
    application: text("A digest of the application's spec, annotations and status."),
    objects: text("A digest of the versions of the application's objects, Secrets and previews."),
    refs: text('A digest of the commits in the repository.'),
    wakeTime: optional(time('When the deployer has work again, such as trying a rejected commit.')),
    asleep: optional(
      describedObject('Set by the controllers once they check the repository in place of the deployer.', {
        since: time('When the deployer was allowed to sleep.'),
        template: text("A digest of the task template of the deployer's job. A change wakes the deployer."),
      }),
    ),
  },
);

const statusShape = describedObject(
  'The releases and objects of the application. Set by its deployer, or by gantry apply.',
  {
    observedGeneration: optional(count('The metadata.generation that the deployer has acted on.')),
    release: optional(count('The number of the last release that succeeded or was applied.')),
    releases: optional(list(releaseShape, 'The recent releases, oldest first.', { maxItems: 20 })),
    progress: optional(text('What the deployer is doing. Unset while it is idle.')),
    objects: optional(
      list(memberShape, 'The objects of the application. An object is listed before it is created.', {
        maxItems: 2 * maxObjects,
      }),
    ),
    urls: optional(list(text('A URL.'), 'The URLs of the Ingresses and HTTPRoutes of the running release.')),
    drift: optional(
      list(
        text('An object, and how it differs.'),
        'The differences between the running release and the objects in the cluster.',
      ),
    ),
    attempted: optional(
      text(
        'Identifies the last commit and settings that the deployer tried, so that it tries them only once.',
      ),
    ),
    rejections: optional(
      count('How often the last commit was rejected. The pauses between tries grow with it.'),
    ),
    idle: optional(idleShape),
    acceptedRequest: optional(
      text('The last value of the annotation gantry.dev/request that the deployer acted on.'),
    ),
    previews: optional(list(previewShape, 'The branches that have a preview.', { maxItems: maxPreviews })),
    commitStatuses: optional(
      list(
        commitStatusShape,
        'The statuses for the Git server: those of the newest commits, and those that are not final or not posted yet.',
        { maxItems: maxCommitStatuses },
      ),
    ),
    notifications: optional(notificationsShape),
    conditions: optional(conditionsShape),
  },
);

export const applicationDescription =
  'A named set of objects that is deployed, pruned, rolled back and deleted as one. It can follow a Git repository.';

export const applicationShape = objectShape(names.Application, applicationDescription, {
  spec: withDefault(specShape, {}),
  status: withDefault(statusShape, {}),
});

export type Application = Static<typeof applicationShape>;
export type ApplicationStatus = Application['status'];
export type GitSource = Static<typeof sourceShape>;
export type Member = Static<typeof memberShape>;
export type Release = Static<typeof releaseShape>;
export type CommitStatus = Static<typeof commitStatusShape>;
export type Preview = Static<typeof previewShape>;
