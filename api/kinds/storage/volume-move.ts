/**
 * VolumeMove: a request to move the local volume of a claim to another node, together with its tasks.
 *
 *   Pending ──▶ Copying ⇄ Stopping ──▶ Starting ──▶ Succeeded
 *
 * Until Starting, a move can become Failed or be deleted, and the claims then keep their volumes.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { dnsSubdomainError } from '../../meta/names.ts';
import { forbidden } from '../causes.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  conditionsShape,
  count,
  describedObject,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';

const description =
  'A VolumeMove moves the local volume of a claim to another node. It copies the files while the tasks run, stops the tasks, copies what has changed since, and lets them start on the new node. Delete it to cancel the move.';

const bytes = (meaning: string) => optional(count(meaning, { maximum: Number.MAX_SAFE_INTEGER }));

const specShape = describedObject('The claim to move, and where to. It cannot be changed.', {
  claimName: text(
    'The PersistentVolumeClaim to move. The other local volumes of the tasks that use it move with it.',
  ),
  nodeName: optional(
    text(
      "The target node. If unset, the scheduler chooses another node. The volume's own node replaces the volume with a new one there, which enforces its size if the node can.",
    ),
  ),
});

const statusShape = describedObject(
  'The progress of the move. Its conditions are TasksFit, and Complete or Failed.',
  {
    phase: withDefault(
      oneOf(
        ['Pending', 'Copying', 'Stopping', 'Starting', 'Succeeded', 'Failed'],
        'The phase of the move. During Stopping, the tasks are stopped and the files that changed since the first copy are copied. From Starting on, the claims use the new volumes.',
      ),
      'Pending',
    ),
    message: optional(text('What the move is doing or waiting for, or how it ended.')),
    claims: optional(list(text('The name of a claim.'), 'The claims that move together.')),
    sourceNode: optional(text('The node that the volumes move from.')),
    targetNode: optional(text('The node that the volumes move to.')),
    totalBytes: bytes('The size of the files to copy.'),
    copiedBytes: bytes('How many bytes the first pass has copied.'),
    stopTime: optional(time('When the move began to stop the tasks.')),
    stoppedTasks: optional(count('The number of tasks that the move stopped.')),
    switchTime: optional(time('When the claims were switched to the new volumes.')),
    downtimeMilliseconds: optional(
      count('The time from stopTime until as many tasks were ready on the target node.'),
    ),
    conditions: optional(conditionsShape),
  },
);

const moveShape = objectShape(names.VolumeMove, description, {
  spec: specShape,
  status: withDefault(statusShape, {}),
});

export type VolumeMove = Static<typeof moveShape>;

export const volumeMoveKind = defineKind<VolumeMove>({
  ...names.VolumeMove,
  schema: moveShape,
  columns: [
    nameColumn,
    textColumn('Claim', 'The claim to move.', ({ spec }) => spec.claimName),
    textColumn('From', 'The source node.', ({ status }) => status.sourceNode ?? ''),
    textColumn('To', 'The target node.', ({ spec, status }) => status.targetNode ?? spec.nodeName ?? ''),
    textColumn('Status', 'The phase of the move.', ({ status }) => status.phase ?? ''),
    ageColumn,
    textColumn('Message', 'What the move is doing, or how it ended.', ({ status }) => status.message ?? ''),
  ],
  strategy: { validate: moveCauses },
});

function moveCauses({ spec }: VolumeMove, old: VolumeMove | undefined): Cause[] {
  if (old) return isDeepStrictEqual(spec, old.spec) ? [] : [forbidden('spec', 'is immutable after creation')];
  return (['claimName', 'nodeName'] as const).flatMap((field) => {
    const name = spec[field];
    const message = name === undefined ? undefined : dnsSubdomainError(name);
    return message === undefined ? [] : [{ field: `spec.${field}`, message }];
  });
}
