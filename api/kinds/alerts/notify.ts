/**
 * `spec.notify`: who is told when an object is in trouble, and well again; and `status.notifications`: who was told what,
 * and how that ended.
 */
import type { Static } from 'typebox';
import { closedObject, count, list, oneOf, optional, text, time, withDefault } from '../shapes.ts';
import { alarmTypes } from './alarm-types.ts';

const secretName = (use: string) =>
  optional(text(`Secret of the same namespace: ${use}`, { minLength: 1, maxLength: 253 }));

const webhookShape = closedObject(
  {
    url: optional(
      text('Where the JSON is posted to: http:// or https://.', { minLength: 1, maxLength: 2048 }),
    ),
    secret: secretName(
      'its key `url` stands in for `url`, and every other key is sent as the header of that name, such as Authorization.',
    ),
  },
  {
    description: 'Gets JSON with `text`, as Slack and many chat programs take it, and `alarms`, one by one.',
  },
);

const emailShape = closedObject(
  {
    to: list(text('An address such as ops@example.com.', { minLength: 3, maxLength: 254 }), 'Who gets it.', {
      minItems: 1,
      maxItems: 20,
    }),
  },
  { description: 'Goes through the mail server that the Secret gantry-mail in kube-system names.' },
);

const alertmanagerShape = closedObject(
  {
    url: text('Where it is, such as http://alertmanager.example:9093.', { minLength: 1, maxLength: 2048 }),
    secret: secretName('every key is sent as the header of that name.'),
  },
  { description: 'Gets an alert, and its end.' },
);

const ruleShape = closedObject({
  on: withDefault(
    list(
      oneOf(
        alarmTypes,
        'Failed: a batch job failed, tasks of a service crash, or a probe is down. Stuck: an update makes no progress, or a task is pending for too long. Late: a job did not start or end in time. AtRisk: a probe will miss its objective, or its certificate ends. Recovered: well again after any of these.',
      ),
      'What is told. Default: everything.',
      { minItems: 1, maxItems: alarmTypes.length },
    ),
    alarmTypes,
  ),
  lateAfterSeconds: optional(
    count(
      'Late: how long a job may take, from the time it was due. Default: of a cron job, until the next one is due; of any other, for ever.',
      { minimum: 1 },
    ),
  ),
  webhook: optional(webhookShape),
  email: optional(emailShape),
  alertmanager: optional(alertmanagerShape),
});

export const notifyShape = list(ruleShape, 'Who is told when it is in trouble, and when it is well again.', {
  maxItems: 10,
});

export type NotifyRule = Static<typeof ruleShape>;

const notificationShape = closedObject({
  id: text('The same however often it is sent: receivers tell repeats by it.'),
  on: oneOf(alarmTypes, 'What is told.'),
  to: text('Who is told.'),
  receiver: text('The same for all objects of the namespace that tell the same receiver.'),
  reason: text('One CamelCase word for machines.'),
  message: text('For people.'),
  job: optional(text('Cron jobs: which of its jobs.')),
  since: time('Since when it is so.'),
  time: time('When it was noticed.'),
  endTime: optional(time('When all was well again.')),
  state: oneOf(['Pending', 'Sent', 'GivenUp'], 'What has become of it.'),
  attempts: optional(count('How often it was sent.')),
  lastAttemptTime: optional(time('When it was last sent.')),
  error: optional(text('Why the last attempt failed, or who did not get what others got.')),
});

export type Notification = Static<typeof notificationShape>;

export const notificationsShape = list(notificationShape, 'Who was told what, and how that ended.');
