/** The schemas, columns and validation rules that the backup kinds have in common. */
import { isDeepStrictEqual } from 'node:util';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { type Condition, conditionOf } from '../../meta/conditions.ts';
import { dnsLabelError, dnsSubdomainError } from '../../meta/names.ts';
import { forbidden, requiredValue } from '../causes.ts';
import type { Column } from '../define-kind.ts';
import { count, describedObject, list, optional, text, withDefault } from '../shapes.ts';
import { defaultTargetName } from './backup-names.ts';

const command = (description: string) =>
  optional(
    list(text('The program, or one of its arguments.', { maxLength: 4096 }), description, {
      minItems: 1,
      maxItems: 100,
    }),
  );

const hooksShape = describedObject(
  'Commands that run in a task that mounts the claim, without a shell. A command may run more than once. Setting this field requires permission to exec in the tasks of the namespace.',
  {
    before: command('The command to run before the volume is read. If it fails, the backup fails.'),
    after: command(
      'The command to run once the backup no longer needs the live volume. It also runs if the before hook or the backup fails.',
    ),
    container: optional(
      text('The container in which the commands run. Defaults to the first one that mounts the claim.'),
    ),
    timeoutSeconds: withDefault(
      count('The number of seconds after which a command counts as failed.', { minimum: 1, maximum: 600 }),
      60,
    ),
  },
);

/** The fields of a VolumeBackup's spec that a schedule copies to its backups. */
export const backupSettings = {
  targetName: withDefault(text('The BackupTarget that stores the data.'), defaultTargetName),
  hooks: optional(hooksShape),
  verifyPercent: withDefault(
    count(
      "The share of the claim's stored data that is read back after a backup, chosen at random. The first backup of a claim is always read back in full.",
      { minimum: 1, maximum: 100 },
    ),
    5,
  ),
};

interface Settings {
  targetName: string;
  hooks?: { before?: string[]; after?: string[]; container?: string };
}

export function settingsCauses({ targetName, hooks }: Settings): Cause[] {
  const { before, after, container } = hooks ?? {};
  return [
    ...nameCauses(targetName, 'spec.targetName'),
    ...(hooks && !before && !after ? [requiredValue('spec.hooks', 'set before, after or both')] : []),
    ...causeIf('spec.hooks.container', container !== undefined && dnsLabelError(container)),
    ...commandCauses(before, 'spec.hooks.before'),
    ...commandCauses(after, 'spec.hooks.after'),
  ];
}

function commandCauses(words: readonly string[] | undefined, field: string): Cause[] {
  const isWrong = words?.[0] === '' || words?.some((word) => word.includes('\0'));
  return causeIf(field, isWrong === true && 'must begin with a program, and must not contain NUL characters');
}

export function nameCauses(name: string | undefined, field: string): Cause[] {
  return causeIf(field, name !== undefined && dnsSubdomainError(name));
}

export function fixedSpecCauses({ spec }: { spec: object }, old: { spec: object } | undefined): Cause[] {
  return old && !isDeepStrictEqual(spec, old.spec) ? [forbidden('spec', 'is immutable after creation')] : [];
}

export function conditionColumn(
  name: string,
  type: string,
  field: 'status' | 'reason' | 'message',
): Column<{ status: { conditions?: Condition[] } }> {
  return {
    name,
    type: 'string',
    priority: field === 'message' ? 1 : 0,
    description: `The ${field} of the ${type} condition.`,
    cell: ({ status }) => conditionOf(status.conditions, type)?.[field] ?? '',
  };
}
