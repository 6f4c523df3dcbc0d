/** Creates a BackupTarget with its Secret, or updates the Secret, and waits until nodes have opened the target. */

import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { hasWorkingPassword, targetSecretKeys } from '../../api/kinds/backups/backup-names.ts';
import { systemNamespace } from '../../api/kinds/names.ts';
import { BackupTarget, Secret } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { microTimestamp } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { untilEnded, type Waiting } from './backup-waits.ts';

type SecretValues = { [Key in keyof typeof targetSecretKeys]?: string | null | undefined };

export interface TargetRequest {
  name: string;
  location: Omit<BackupTarget['spec'], 'secretName'>;
  /** The Secret values to store; null removes one. Omitted values are kept, and a missing password is generated. */
  values: SecretValues;
}

export interface SavedTarget {
  secret: Secret;
  /** A generated password that the user has not seen yet. An earlier, interrupted call may have generated it. */
  newPassword?: string;
}

/**
 * Annotation on a backup target's Secret, set by `gantry volume backup-target`. The time of the last setup. A
 * change makes the controller check the target again.
 */
const updatedAnnotation = 'gantry.dev/updated-at';
/**
 * Annotation on a backup target's Secret, set by `gantry volume backup-target`. Marks a generated password. The
 * user has not seen it unless the target has `gantry.dev/password-shown`.
 */
const generatedAnnotation = 'gantry.dev/generated-password';
/**
 * Annotation on BackupTarget, set by `gantry volume backup-target`. "true" once the generated password has been
 * printed.
 *
 * This annotation is on the target, because any change of the Secret starts another check.
 */
const shownAnnotation = 'gantry.dev/password-shown';

export async function saveTarget(
  client: Client,
  request: TargetRequest,
  nowMs: number,
): Promise<SavedTarget> {
  const { name, location, values } = request;
  const target = await client.get(BackupTarget, { name }).catch(undefinedIfNotFound);
  const spec = { ...location, secretName: target?.spec.secretName ?? `backup-target-${name}` };
  if (!target) await client.create(BackupTarget, { metadata: { name }, spec }, { dryRun: true });
  else if (!isDeepStrictEqual(target.spec, spec))
    throw new UsageError(
      `backup target "${name}" is at ${locationOf(target)}; add another one with --target NAME, or first run 'gantry delete backuptarget ${name}', which keeps its data and its password`,
    );
  const key = { namespace: systemNamespace, name: spec.secretName };
  const old = await client.get(Secret, key).catch(undefinedIfNotFound);
  const data = withValues(old?.data, values);
  const oldPassword = old?.data?.[targetSecretKeys.password];
  const isInUse = oldPassword && target && hasWorkingPassword(target);
  if (isInUse && oldPassword !== data[targetSecretKeys.password])
    throw new UsageError(`backup target "${name}" is in use with another password, which cannot be changed`);
  if (
    spec.s3 &&
    !spec.s3.instanceRole &&
    !(data[targetSecretKeys.accessKeyId] && data[targetSecretKeys.secretAccessKey])
  )
    throw new UsageError(
      'an S3 target needs the environment variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or --instance-role',
    );
  const { [generatedAnnotation]: wasGenerated, ...kept } = old?.metadata.annotations ?? {};
  const isGenerated = !data[targetSecretKeys.password] || (wasGenerated !== undefined && !values.password);
  const isUnshown =
    isGenerated && (!oldPassword || target?.metadata.annotations?.[shownAnnotation] === undefined);
  data[targetSecretKeys.password] ||= btoa(randomBytes(24).toString('hex'));
  const annotations = {
    ...kept,
    ...(isUnshown ? { [generatedAnnotation]: 'true' } : {}),
    [updatedAnnotation]: microTimestamp(nowMs),
  };
  const secret = old
    ? await client.update(Secret, { ...old, metadata: { ...old.metadata, annotations }, data })
    : await client.create(Secret, { metadata: { ...key, annotations }, data });
  if (!target) await client.create(BackupTarget, { metadata: { name }, spec });
  return { secret, ...(isUnshown ? { newPassword: atob(data[targetSecretKeys.password]!) } : {}) };
}

export async function markPasswordShown(client: Client, name: string): Promise<void> {
  const body = { metadata: { annotations: { [shownAnnotation]: 'true' } } };
  await client.patch(BackupTarget, { name }, { type: 'merge', body });
}

function locationOf({ spec: { directory, s3 } }: BackupTarget): string {
  const flags = `${s3?.region ? ` --region ${s3.region}` : ''}${s3?.instanceRole ? ' --instance-role' : ''}`;
  return `${directory?.path ?? s3?.url}${flags}`;
}

function withValues(old: Secret['data'], values: SecretValues): Record<string, string> {
  const data = { ...old };
  for (const [name, value] of Object.entries(values)) {
    const key = targetSecretKeys[name as keyof SecretValues];
    if (value === null) delete data[key];
    else if (value) data[key] = Buffer.from(value).toString('base64');
  }
  return data;
}

/** Returns the target once it has been checked with this version of its Secret, or a later one. */
export function untilChecked(
  client: Client,
  name: string,
  waiting: Waiting & { secret: Secret },
): Promise<BackupTarget> {
  const isChecked = ({ status }: BackupTarget): boolean =>
    Number(status.secretVersion) >= Number(waiting.secret.metadata.resourceVersion) &&
    conditionOf(status.conditions, 'Ready')?.status !== 'Unknown';
  return untilEnded(client, { resource: BackupTarget, key: { name }, isDone: isChecked }, waiting);
}
