/** Tests the notifications in an object's status during long receiver outages and flapping alerts. */
import { expect, test } from 'vitest';
import { alertTypes } from '../../../../api/kinds/alerts/alert-types.ts';
import type { Notification, NotifyRule } from '../../../../api/kinds/alerts/notify.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import type { ActiveAlert } from '../../../../controllers/monitoring/alerts/alert-state.ts';
import {
  type AlertingObject,
  decideNotifications,
} from '../../../../controllers/monitoring/alerts/decide.ts';
import { afterAttempt, decideDelivery } from '../../../../controllers/monitoring/alerts/delivery/decide.ts';
import { buildAlertMessage } from '../../../../controllers/monitoring/alerts/delivery/message.ts';

const startMs = Date.parse('2030-01-01T00:00:00Z');
const rules = (count: number): NotifyRule[] =>
  Array.from({ length: count }, (_, at) => ({
    on: [...alertTypes],
    webhook: { url: `https://chat.example/${at}` },
  }));

/**
 * Simulates a Probe whose alerts change every minute. Each step can mark the pending notifications as sent.
 */
class ProbeTimeline {
  minute = 0;
  notify = rules(1);
  notifications: Notification[] = [];

  pass(activeAlerts: readonly Omit<ActiveAlert, 'since'>[], state?: 'Sent'): AlertingObject {
    const nowMs = startMs + this.minute++ * 60_000;
    const since = timestamp(nowMs);
    const standing = {
      activeAlerts: activeAlerts.map((each) => ({ ...each, since })),
      isHealthy: !isDown(activeAlerts),
    };
    this.notifications = decideNotifications(this.object, () => standing, nowMs);
    const decided = this.object;
    if (state) this.notifications = this.notifications.map((each) => ({ ...each, state }));
    return decided;
  }

  get object(): AlertingObject {
    const { notify, notifications } = this;
    const metadata = { name: 'shop', namespace: 'default', uid: 'u' };
    return {
      apiVersion: 'gantry.dev/v1',
      kind: 'Probe',
      metadata,
      spec: { notify },
      status: { notifications },
    };
  }
}

const isDown = (activeAlerts: readonly Omit<ActiveAlert, 'since'>[]): boolean =>
  activeAlerts.some(({ on }) => on === 'Failed');
const down = { on: 'Failed', reason: 'Down', message: 'answered with 500' } as const;
const certificate = { on: 'AtRisk', reason: 'CertificateEnds', message: 'its certificate ends' } as const;
const budget = { on: 'AtRisk', reason: 'BudgetBurns', message: 'fails too often' } as const;

test('an alert that flaps for a day while the receiver is down does not fill the status', () => {
  const story = new ProbeTimeline();
  for (let times = 0; times < 700; times++) {
    story.pass([down]);
    story.pass([]);
  }
  const { notifications } = story;
  expect(notifications.length).toBeLessThanOrEqual(20);
  expect(notifications.at(-1)).toMatchObject({ on: 'Recovered', state: 'Pending' });
  expect(notifications[0]).toMatchObject({ state: 'GivenUp', error: expect.stringContaining('too many') });
});

test('notifications for receivers that were removed from the spec are pruned', () => {
  const story = new ProbeTimeline();
  for (const rule of rules(100)) {
    story.notify = [rule];
    story.pass([down], 'Sent');
  }
  expect(story.notifications.length).toBeLessThanOrEqual(11);
});

test('each of many receivers is notified once of two simultaneous risks', () => {
  const story = new ProbeTimeline();
  story.notify = rules(10).flatMap((rule, at) => [
    rule,
    { on: rule.on, email: { to: [`${at}@example.com`] } },
  ]);
  story.pass([budget], 'Sent');
  story.pass([budget, certificate], 'Sent');
  const before = story.notifications;
  for (let times = 0; times < 5; times++) story.pass([budget, certificate]);
  expect(story.notifications).toEqual(before);
  expect(before).toHaveLength(40);
});

test('a recovery message lists the resolved and the active alerts, even after many other notifications', () => {
  const story = new ProbeTimeline();
  story.pass([certificate, budget], 'Sent');
  for (let times = 0; times < 10; times++) {
    story.pass([certificate, budget, down], 'Sent');
    story.pass([certificate, budget], 'Sent');
  }
  const tell = (object: AlertingObject) => {
    const notification = object.status.notifications!.find(({ state }) => state === 'Pending')!;
    return buildAlertMessage([{ object, notification }], {}).alarms[0];
  };
  // Alertmanager has a single alert for both risks, so it is resolved only when both have cleared.
  expect(tell(story.pass([certificate], 'Sent'))).toMatchObject({
    after: [],
    message: `the problem has ended (${budget.message}); still active: its certificate ends`,
  });
  expect(tell(story.pass([], 'Sent'))).toMatchObject({
    after: ['AtRisk'],
    message: 'the problem has ended (its certificate ends)',
  });
});

test('a brief forward clock jump neither suppresses notifications nor causes endless retries', () => {
  const story = new ProbeTimeline();
  story.minute = 60 * 24 * 365;
  story.pass([{ ...down, job: 'a' }]);
  story.notifications = story.notifications.map((each) =>
    afterAttempt(each, { isSent: false, error: 'answered with 503' }, startMs + story.minute * 60_000),
  );
  const told = story.notifications.map((notification) => ({ object: story.object, notification }));
  expect(decideDelivery(told, startMs).waitMs).toBe(0);
  let [notification] = story.notifications;
  for (let times = 0; times < 200; times++)
    notification = afterAttempt(notification!, { isSent: false }, startMs);
  expect(notification?.state).toBe('GivenUp');
  story.minute = 0;
  story.pass([{ ...down, job: 'b' }]);
  expect(story.notifications.map(({ job }) => job)).toEqual(['a', 'b']);
});
