import { expect, test } from 'vitest';
import type { ObjectNotification } from '../../../../../controllers/monitoring/alerts/delivery/message.ts';
import {
  alertLifetimeMs,
  decideResend,
} from '../../../../../controllers/monitoring/alerts/delivery/resend.ts';

const time = '2030-01-01T00:00:00Z';
const nowMs = Date.parse(time) + 2 * alertLifetimeMs;
const alert = (notification: object, status: object = {}) =>
  ({
    object: { status },
    notification: { on: 'Stuck', state: 'Sent', to: 'alertmanager a', time, ...notification },
  }) as ObjectNotification;

test('a lasting problem keeps firing after its first day', () => {
  expect(decideResend([alert({})], { nowMs, resentMs: nowMs - 15_000 })).toMatchObject({
    firing: [{ expiryMs: nowMs + alertLifetimeMs }],
    waitMs: 45_000,
  });
});

test('resolved alerts, old failures of finished jobs and webhook messages are not resent', () => {
  const all = [
    alert({ endTime: time }),
    alert({ on: 'Recovered' }),
    alert({ on: 'Failed' }, { completionTime: time }),
    alert({ on: 'Failed', job: 'report-1' }),
    alert({ to: 'webhook a' }),
  ];
  expect(decideResend(all, { nowMs, resentMs: undefined }).firing).toEqual([]);
});
