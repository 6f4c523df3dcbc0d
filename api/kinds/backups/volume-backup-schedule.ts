/** VolumeBackupSchedule: creates VolumeBackups of the selected claims, and deletes the expired ones. */
import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { notificationsShape, notifyShape } from '../alerts/notify.ts';
import { notifyCauses } from '../alerts/notify-rules.ts';
import { ageColumn, dateColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { scheduleProblem, timeZoneProblem } from '../jobs/cron-schedule.ts';
import { names } from '../names.ts';
import { validateSelector } from '../selector-rules.ts';
import {
  conditionsShape,
  count,
  describedObject,
  flag,
  labelSelectorShape,
  objectShape,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { backupSettings, conditionColumn, settingsCauses } from './backup-fields.ts';

const perPeriod = (periods: string) =>
  optional(count(`Also keeps the last backup of each of this many ${periods} that have a backup.`));

const retentionShape = describedObject(
  'Which completed backups of each claim to keep. The schedule deletes the others.',
  {
    last: withDefault(count('The number of newest backups to keep; at least 1.'), 7),
    daily: perPeriod('days'),
    weekly: perPeriod('weeks (Monday to Sunday)'),
    monthly: perPeriod('months'),
  },
);

/** The fields of the spec other than the selector. A Compose service sets them in `x-gantry.backup`. */
export const backupScheduleFields = {
  schedule: text(
    'When to back up: a cron expression with five fields, a macro such as @daily, or an interval such as @every 6h.',
    { minLength: 1, maxLength: 256 },
  ),
  timeZone: optional(text('The IANA time zone of the schedule and of retention. Defaults to UTC.')),
  suspend: optional(flag('If true, the schedule creates no backups.')),
  retention: withDefault(retentionShape, {}),
  ...backupSettings,
  notify: optional(notifyShape),
};

const specShape = describedObject('Which claims to back up, when, and how long to keep the backups.', {
  ...backupScheduleFields,
  claimSelector: optional({
    ...labelSelectorShape,
    description: 'The labels of the claims to back up. If unset, all claims of the namespace are selected.',
  } as typeof labelSelectorShape),
});

const statusShape = describedObject('Whether the backups succeed and are on time.', {
  lastScheduleTime: optional(time('The last scheduled time for which backups were created.')),
  conditions: optional(conditionsShape),
  notifications: optional(notificationsShape),
});

const description =
  'Backs up PersistentVolumeClaims on a schedule, and deletes expired backups. Deleting the schedule keeps its backups.';

const scheduleShape = objectShape(names.VolumeBackupSchedule, description, {
  spec: specShape,
  status: withDefault(statusShape, {}),
});

export type VolumeBackupSchedule = Static<typeof scheduleShape>;
export type BackupSchedule = VolumeBackupSchedule['spec'];

export const volumeBackupScheduleKind = defineKind<VolumeBackupSchedule>({
  ...names.VolumeBackupSchedule,
  schema: scheduleShape,
  columns: [
    nameColumn,
    textColumn('Schedule', 'When to back up.', ({ spec }) => spec.schedule),
    conditionColumn('Healthy', 'Healthy', 'status'),
    conditionColumn('Reason', 'Healthy', 'reason'),
    dateColumn(
      'Last Schedule',
      'The time since backups were last created.',
      ({ status }) => status.lastScheduleTime,
    ),
    ageColumn,
    conditionColumn('Message', 'Healthy', 'message'),
  ],
  // The schedule's name is used as a label value on its backups.
  strategy: {
    nameError: (name) => dnsLabelError(name),
    validate: ({ spec }, old) => backupScheduleCauses(spec, old?.spec),
  },
});

export function backupScheduleCauses(spec: BackupSchedule, old?: BackupSchedule): Cause[] {
  return [
    ...causeIf('spec.schedule', scheduleProblem(spec.schedule, old?.schedule)),
    ...causeIf('spec.timeZone', spec.timeZone !== undefined && timeZoneProblem(spec.timeZone)),
    ...validateSelector(spec.claimSelector, 'spec.claimSelector'),
    ...causeIf('spec.retention.last', spec.retention.last === 0 && 'must be at least 1'),
    ...settingsCauses(spec),
    ...notifyCauses(spec.notify, 'spec.notify'),
  ];
}
