/**
 * The alert delivery controller reads pending notifications from each object's status and sends them to their
 * receivers. It then records the result in that status. If the controller crashes after sending but before
 * recording, it resends the notifications with the same IDs. It also resends firing alerts to Alertmanager.
 */

import type { Notification } from '../../../../api/kinds/alerts/notify.ts';
import {
  hasUnsent,
  type Receiver,
  receiverLabel,
  receiversOf,
} from '../../../../api/kinds/alerts/receiver.ts';
import { ConfigMap, Node, type Resource, Secret, Service, Task } from '../../../../api/kinds/resources.ts';
import { resourcesWith } from '../../../../api/kinds/resources-by-trait.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { keyOf, splitKey } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import type { AddressGuardOptions } from '../../../../lib/address-guard.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { RecentMap } from '../../../../lib/recent-map.ts';
import { sanitizeOutput } from '../../../autoscaling/node-pool/provider/request.ts';
import { isWritten } from '../../../toolkit/ignoring-changes.ts';
import { type OutgoingOptions, outgoing, outgoingCachedKinds } from '../../../toolkit/outgoing/outgoing.ts';
import type { AlertingObject } from '../decide.ts';
import { afterAttempt, type DeliveryResult, decideDelivery } from './decide.ts';
import { decideCoverage, decideReview, isCovered, withCauses } from './grouping.ts';
import { announcedCause, buildAlertMessage, type ObjectNotification } from './message.ts';
import { decideResend, isFiringInAlertmanager, resendMs } from './resend.ts';
import { type Send, type SendContext, send as sendToReceiver } from './send.ts';

const kinds = resourcesWith(({ alerts }) => alerts) as Resource<AlertingObject>[];

export interface DeliveryOptions {
  /**
   * By default, notifications may not be sent to any of the cluster's own machines. This option lists the
   * addresses that are exempt from that rule.
   */
  allowed?: AddressGuardOptions['allowed'];
  useClusterIps?: OutgoingOptions['useClusterIps'];
  send?: Send;
}

/**
 * The maximum number of alert receivers that are called concurrently. The limit is high so that an
 * unresponsive receiver does not delay other receivers, in its own namespace or in any other.
 */
const concurrency = 256;
const maxCallsPerNamespace = 16;
const busyMs = 1_000;
const reviewMs = 60_000;

export function alertDeliveryController({
  allowed,
  useClusterIps,
  send = sendToReceiver,
}: DeliveryOptions = {}): ControllerDefinition {
  const busy = new Map<string, number>();
  const unwritten = new Map<string, Attempt>();
  const resent = new Map<string, number>();
  const reviewed = new RecentMap<string, number>(10_000);
  const definition = controller(Node)
    .when(() => false)
    .reads(Task)
    .reads(Service)
    .reads(ConfigMap)
    .reads(Secret)
    // Each pass reads all notifications of a receiver, so a burst of alerts must not cause a pass for each.
    .options({ name: 'alarm-delivery', concurrency, gatherMs: 100, timeoutMs: 300_000 });
  for (const kind of outgoingCachedKinds) definition.reads(kind);
  for (const kind of kinds)
    definition
      .index(kind, receiverIndex, ({ metadata, status }) =>
        (status.notifications ?? []).map(({ receiver }) => keyFor(metadata.namespace, receiver)),
      )
      .watches(kind, ({ metadata, status }) =>
        (status.notifications ?? [])
          .filter((each) => hasUnsent([each]) || isFiringInAlertmanager(each) || isCovered(each))
          .map(({ receiver }) => keyFor(metadata.namespace, receiver)),
      );
  return definition.reconcileKey(async (key, context) => {
    const { namespace = '' } = splitKey(key);
    const calls = busy.get(namespace) ?? 0;
    if (calls >= maxCallsPerNamespace) return { requeueAfterMs: busyMs };
    busy.set(namespace, calls + 1);
    try {
      const dependencies = { allowed, useClusterIps, send, unwritten, resent };
      const resendAfterMs = await resendFiring(key, context, dependencies);
      const result = await deliver(key, context, dependencies);
      const reviewAfterMs = await reviewCovered(key, context, reviewed);
      const delays = [resendAfterMs, result?.requeueAfterMs, reviewAfterMs].filter((ms) => ms !== undefined);
      return delays.length > 0 ? { requeueAfterMs: Math.min(...delays) } : undefined;
    } finally {
      const left = (busy.get(namespace) ?? 1) - 1;
      if (left > 0) busy.set(namespace, left);
      else busy.delete(namespace);
    }
  });
}

const receiverIndex = 'receiver';
const keyFor = (namespace = '', receiver: string): string =>
  keyOf({ metadata: { namespace, name: receiver } });

interface DeliveryDependencies {
  allowed: DeliveryOptions['allowed'];
  useClusterIps: DeliveryOptions['useClusterIps'];
  send: Send;
  /**
   * Delivery attempts whose results still have to be saved, keyed by receiver. A result is saved in the
   * status of each object that the notifications are about. While the API server is unreachable, the attempt
   * stays in this map. The controller then retries only the status write, and does not send the notifications
   * twice.
   */
  unwritten: Map<string, Attempt>;
  /** When the firing alerts were last resent, keyed by receiver. A restarted controller resends them at once. */
  resent: Map<string, number>;
}

interface Attempt {
  notifications: readonly ObjectNotification[];
  outcome: DeliveryResult;
  atMs: number;
}

async function deliver(
  key: string,
  context: ReconcileContext,
  { allowed, useClusterIps, send, unwritten }: DeliveryDependencies,
): Promise<Result | undefined> {
  const { client, clock, signal } = context;
  const { name: receiver } = splitKey(key);
  const before = unwritten.get(key);
  if (!before) {
    const all = notificationsOf(key, context);
    const { pending, waitMs } = decideDelivery(all, clock.now());
    // The receiver's address comes from `spec.notify` of the object that the alert is about, such as a Job.
    // Skip a notification if its object no longer has this receiver there, which can happen during deletion.
    // With no address to send to, it would block the notifications of other objects.
    const due = pending.filter(({ object }) => receiverIn(object, receiver));
    const known = due[0] && receiverIn(due[0].object, receiver);
    if (!known) return undefined;
    if (waitMs > 0) return { requeueAfterMs: waitMs };
    const explained = await withCauses(due, context);
    const sent = all.filter(({ notification }) => notification.state === 'Sent');
    // An Alertmanager tracks each alert, and has its own rules for grouping.
    const { covered, notifications } = decideCoverage(explained, known.alertmanager ? [] : sent, clock.now());
    await store(covered, 'Pending', client);
    if (notifications.length === 0) return undefined;
    const outcome: DeliveryResult = await send(
      known,
      buildAlertMessage(notifications, known),
      sendContextOf(key, context, { allowed, useClusterIps }),
    ).then(
      (error) => ({ isSent: true, error }),
      (thrown: unknown) => ({ isSent: false, error: sanitizeOutput(messageOf(thrown)) }),
    );
    // Sending was interrupted because the reconcile was cancelled. Do not count this as a failed delivery
    // attempt.
    if (!outcome.isSent && signal.aborted) return undefined;
    unwritten.set(key, { notifications, outcome, atMs: clock.now() });
  }
  await recordAttempt(unwritten.get(key)!, client);
  unwritten.delete(key);
  // If this reconcile only saved the result of an earlier delivery attempt, it has sent nothing. Requeue in
  // that case, because newer notifications may be waiting.
  return before && { requeueAfterMs: busyMs };
}

/** Checks once a minute whether covered alerts have outlasted their cause. Returns the time until the next check. */
async function reviewCovered(
  key: string,
  context: ReconcileContext,
  reviewed: RecentMap<string, number>,
): Promise<number | undefined> {
  const { client, clock } = context;
  const covered = notificationsOf(key, context).filter(({ notification }) => isCovered(notification));
  if (covered.length === 0) return undefined;
  const waitMs = (reviewed.get(key) ?? -reviewMs) + reviewMs - clock.monotonicMs();
  if (waitMs > 0) return waitMs;
  reviewed.set(key, clock.monotonicMs());
  await store(decideReview(await withCauses(covered, context), clock.now()), 'Sent', client);
  return reviewMs;
}

/** Resends the receiver's firing alerts if that is due. Returns the time until the next resend, if any. */
async function resendFiring(
  key: string,
  context: ReconcileContext,
  { send, resent, ...access }: DeliveryDependencies,
): Promise<number | undefined> {
  const { clock, logger } = context;
  const { namespace, name } = splitKey(key);
  const all = notificationsOf(key, context).filter(
    ({ object, notification }) => isFiringInAlertmanager(notification) && receiverIn(object, name),
  );
  const { firing, waitMs } = decideResend(all, { nowMs: clock.now(), resentMs: resent.get(key) });
  const receiver = firing[0] && receiverIn(firing[0].object, name);
  if (!receiver) {
    resent.delete(key);
    return undefined;
  }
  if (waitMs > 0) return waitMs;
  resent.set(key, clock.now());
  await send(receiver, buildAlertMessage(firing, receiver), sendContextOf(key, context, access)).catch(
    (error: unknown) =>
      logger.warn(
        { namespace, receiver: receiverLabel(receiver), error: sanitizeOutput(messageOf(error)) },
        'failed to resend the firing alerts; retrying in a minute',
      ),
  );
  return resendMs;
}

function sendContextOf(
  key: string,
  context: ReconcileContext,
  { allowed, useClusterIps }: Pick<DeliveryDependencies, 'allowed' | 'useClusterIps'>,
): SendContext {
  const { client, clock, signal } = context;
  const { namespace = '' } = splitKey(key);
  return {
    namespace,
    client,
    signal,
    nowMs: clock.now(),
    outgoing: outgoing({ namespace, allowed, useClusterIps }, context),
  };
}

/** Returns every notification of the receiver, sent or not. */
function notificationsOf(key: string, { cache }: ReconcileContext): ObjectNotification[] {
  const { name: receiver } = splitKey(key);
  return kinds
    .flatMap((kind) => cache(kind).by(receiverIndex, key))
    .flatMap((object) =>
      (object.status.notifications ?? [])
        .filter((notification) => notification.receiver === receiver)
        .map((notification) => ({ object, notification })),
    );
}

function receiverIn({ spec }: AlertingObject, key: string): Receiver | undefined {
  return (spec.notify ?? []).flatMap(receiversOf).find((named) => named.key === key)?.receiver;
}

const writesAtOnce = 16;

function recordAttempt({ notifications, outcome, atMs }: Attempt, client: Client): Promise<void> {
  const results = notifications.map(({ object, notification, cause }) => ({
    object,
    notification: {
      ...afterAttempt(notification, outcome, atMs),
      ...(cause && outcome.isSent ? { cause: announcedCause(cause) } : {}),
    },
  }));
  return store(results, 'Pending', client);
}

/** Replaces the stored versions of these notifications, if they are still in the state `from`. */
async function store(
  changed: readonly ObjectNotification[],
  from: Notification['state'],
  client: Client,
): Promise<void> {
  const groups = Map.groupBy(changed, ({ object }) => object).entries();
  const write = async (): Promise<void> => {
    for (const [object, own] of groups)
      await updateNotifications(object, client, (stored) => {
        const { id, receiver, state, endTime } = stored;
        const next = own.find(({ notification: each }) => each.id === id && each.receiver === receiver);
        // The alert may have ended in the meantime.
        return next && state === from ? { ...next.notification, ...(endTime ? { endTime } : {}) } : stored;
      });
  };
  await Promise.all(Array.from({ length: writesAtOnce }, write));
}

/**
 * Other controllers also write the object's status. After a conflict, the write is therefore retried on the
 * object's latest version until it succeeds.
 */
async function updateNotifications(
  object: AlertingObject,
  client: Client,
  change: (stored: Notification) => Notification,
): Promise<void> {
  const resource = kinds.find(({ kind }) => kind === object.kind)!;
  for (let live: AlertingObject | undefined = object; live && live.metadata.uid === object.metadata.uid;) {
    const notifications: Notification[] = (live.status.notifications ?? []).map(change);
    const next: AlertingObject = { ...live, status: { ...live.status, notifications } };
    if (await isWritten(() => client.updateStatus(resource, next))) return;
    live = await client.get(resource, object.metadata).catch(undefinedIfNotFound);
  }
}
