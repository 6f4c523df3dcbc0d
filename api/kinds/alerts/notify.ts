/**
 * Schemas for alerting. `spec.notify` lists the receivers to notify when an object has a problem or recovers.
 * `status.notifications` records each notification and the result of its delivery.
 */
import type { Static } from 'typebox';
import {
  closedObject,
  count,
  describedObject,
  list,
  oneOf,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { alertTypes } from './alert-types.ts';

const secretName = (use: string) =>
  optional(text(`The name of a Secret in the same namespace. ${use}`, { minLength: 1, maxLength: 253 }));

const webhookShape = describedObject(
  'Sends notifications to a webhook. The JSON body has a `text` summary, which Slack and many other chat services accept, and the individual alerts in `alarms`.',
  {
    url: optional(
      text('The http:// or https:// URL that receives each notification as a JSON POST request.', {
        minLength: 1,
        maxLength: 2048,
      }),
    ),
    secret: secretName(
      "If webhook.url is unset, the Secret's `url` key provides the URL. Every other key, such as Authorization, is sent as an HTTP header of that name.",
    ),
  },
);

const emailShape = describedObject(
  'Sends notifications by email, through the SMTP server configured in the Secret gantry-mail in the kube-system namespace.',
  {
    to: list(
      text('An email address, such as ops@example.com.', { minLength: 3, maxLength: 254 }),
      'The recipients of the email.',
      {
        minItems: 1,
        maxItems: 20,
      },
    ),
  },
);

const alertmanagerShape = describedObject(
  'Sends alerts to a Prometheus Alertmanager, and resolves them when the problem clears.',
  {
    url: text('The base URL of the Alertmanager, such as http://alertmanager.example:9093.', {
      minLength: 1,
      maxLength: 2048,
    }),
    secret: secretName(
      'Each of its keys, except `url`, is sent to the Alertmanager as an HTTP header of that name.',
    ),
  },
);

const ruleShape = closedObject({
  on: withDefault(
    list(
      oneOf(
        alertTypes,
        "An alert type. Failed: a Batch job, a volume backup or an application's release failed, a long-running job is unavailable, fails requests or keeps crashing or going down, or the target of a Probe object (an uptime check) is down. Stuck: a rollout is not progressing, a job in spec.after blocks this one, a task has been pending for too long, or an application cannot read its repository. Late: a job or a volume backup did not start or finish on time. AtRisk: a volume that a job mounts is almost full, a Probe is on course to miss the SLO in its spec.objective, or its target's certificate is about to expire. Recovered: one of these problems has cleared.",
      ),
      'The alert types to send to the receivers of this rule. Defaults to all types.',
      { minItems: 1, maxItems: alertTypes.length },
    ),
    alertTypes,
  ),
  lateAfterSeconds: optional(
    count(
      'The number of seconds after its scheduled time within which a job or a volume backup must finish. If it does not, a Late alert is raised. If unset, a backup or a job created by a CronJob is late when the next run is due, and other jobs are never late.',
      { minimum: 1 },
    ),
  ),
  webhook: optional(webhookShape),
  email: optional(emailShape),
  alertmanager: optional(alertmanagerShape),
});

export const notifyShape = list(
  ruleShape,
  'Alerting rules: the receivers to notify when this object has a problem, and when it recovers.',
  {
    maxItems: 10,
  },
);

export type NotifyRule = Static<typeof ruleShape>;

const notificationShape = closedObject({
  id: text(
    'A unique ID that stays the same when delivery is retried, so that receivers can detect duplicates.',
  ),
  on: oneOf(alertTypes, 'The type of the alert.'),
  to: text('A human-readable description of the receiver.'),
  receiver: text(
    'A key that Gantry generates to identify the receiver (the webhook, email recipients or Alertmanager). Within a namespace, notifications to the same receiver have the same key.',
  ),
  reason: text('A machine-readable CamelCase reason for the alert.'),
  message: text('A human-readable description of the alert.'),
  job: optional(
    text(
      'If the alert is about a job that a CronJob created or was due to create, the name of that job. For a CronWorkflow, the name of the workflow.',
    ),
  ),
  cause: optional(
    describedObject(
      'The shared cause that the message named. If attempts is unset, an earlier message about this cause had named the job, so no other was sent.',
      {
        object: text('The node or job that is the likely cause, such as node/n2 or job/db.'),
        jobs: list(text('The name of a job.'), 'The jobs that the message named as affected or at risk.'),
        endTime: optional(time('The time at which the cause no longer explained this alert.')),
      },
    ),
  ),
  since: time('The start time of the problem or recovery that this notification reports.'),
  time: time('The time at which the problem or recovery was detected.'),
  endTime: optional(time('The time at which the alert was resolved.')),
  state: oneOf(
    ['Pending', 'Sent', 'GivenUp'],
    'The delivery state: Pending until the notification is delivered (Sent) or retries are abandoned (GivenUp).',
  ),
  attempts: optional(count('The number of delivery attempts so far.')),
  lastAttemptTime: optional(time('The time of the last delivery attempt.')),
  error: optional(
    text(
      'Why the last delivery attempt failed or, after a partial delivery, which recipients were not reached.',
    ),
  ),
});

export type Notification = Static<typeof notificationShape>;

export const notificationsShape = list(
  notificationShape,
  'The alert notifications for this object, and the delivery state of each.',
);
