/** A kind that is missing from a list fails silently, so features select kinds by their traits (design 0110). */
import { expect, it } from 'vitest';
import { names } from '../../api/kinds/names.ts';
import { sourceFiles, textOf } from './source-tree.ts';

/** The kinds that come in families: workloads, schedules and routes. Nearly every feature reads the Gantry Job. */
const familyNames = new Set(
  Object.entries(names)
    .filter(
      ([key, { traits }]) =>
        key !== 'Job' &&
        (traits.workload || traits.schedule || (traits.network && 'forwards' in traits.network)),
    )
    .flatMap(([key, { plural, singular }]) => (singular === 'job' ? [key] : [key, plural, singular])),
);

const allowed = {
  'api/kinds/fleet/member-permissions.ts': 'a new kind must not widen a grant',
  'api/kinds/history/measurements.ts': 'the released values of a query parameter',
  'api/kinds/resources.ts': 'the table of resources itself',
  'api/kinds/workloads/pod-template.ts': 'the owners whose templates may predate a validation rule',
  'api/server/access/add-on-roles.ts': 'roles that Kubernetes defines',
  'api/server/protobuf/message-table.ts': 'messages that Kubernetes defines',
  'controllers/applications/sleep/check.ts': 'kinds that are cached anyway; any other is read with a request',
  'controllers/networking/gateway/features.ts': 'features that the Gateway API defines',
  'controllers/networking/gateway/listeners.ts': 'protocols that the Gateway API defines',
};

function listsKinds(text: string): boolean {
  return (text.match(/\[[\w\s.,'/()]+\]/g) ?? []).some(
    (list) => new Set(list.match(/\w+/g)?.filter((word) => familyNames.has(word))).size > 1,
  );
}

it('no file lists workloads, schedules or routes without a reason', () => {
  expect(sourceFiles.filter((file) => listsKinds(textOf(file))).sort()).toEqual(Object.keys(allowed));
});

/** The dispatch table, the handlers of particular kinds' subresources, and the errors about Jobs and Pods. */
const kindSpecificVerbs =
  'eviction image-peers job-group-hints log node-removal pod-errors proxy resize table token unrecorded-success';

it('no verb that kinds share names a kind', () => {
  const namesKind = /\bnames\.[A-Z]|\.(kind|plural) [!=]== '|'[\w.]*\/[a-z]+s'/;
  const files = sourceFiles.filter(
    (file) => file.startsWith('api/server/verbs/') && namesKind.test(textOf(file)),
  );
  expect(files.sort()).toEqual(kindSpecificVerbs.split(' ').map((name) => `api/server/verbs/${name}.ts`));
});
