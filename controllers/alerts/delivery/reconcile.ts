/**
 * Tells receivers what the statuses of their objects say is to be told, and writes there how that ended. Whoever dies in
 * between tells it again, with the same ids.
 */
import type { Notification } from '../../../api/kinds/alerts/notify.ts';
import { hasUnsent, type Receiver, receiversOf } from '../../../api/kinds/alerts/receiver.ts';
import { CronJob, Job, Node, Probe, type Resource } from '../../../api/kinds/resources.ts';
import { undefinedIfNotFound, messageOf as wordsOfError } from '../../../api/meta/api-error.ts';
import { keyOf, splitKey } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import type { AddressGuardOptions } from '../../../lib/address-guard.ts';
import { isWritten } from '../../ignoring-changes.ts';
import { wordsOf } from '../../node-pool/provider/request.ts';
import { outgoing, outgoingReads } from '../../outgoing/outgoing.ts';
import type { Alarmed } from '../decide.ts';
import { afterAttempt, decideDelivery, type Outcome } from './decide.ts';
import { messageOf, type Told } from './message.ts';
import { type Send, send as sendToReceiver } from './send.ts';

const kinds = [Job, CronJob, Probe] as readonly Resource<Alarmed>[];

export interface DeliveryOptions {
  /** What may be called although it is a machine itself; default: nothing. */
  allowed?: AddressGuardOptions['allowed'];
  send?: Send;
}

/** Receivers that are called at once: who does not answer holds up nobody else, in whichever namespace. */
const concurrency = 256;
const mostOfNamespace = 16;
const busyMs = 1_000;

export function alarmDeliveryController({
  allowed,
  send = sendToReceiver,
}: DeliveryOptions = {}): ControllerDefinition {
  const busy = new Map<string, number>();
  const unwritten = new Map<string, Attempt>();
  const definition = controller(Node)
    .when(() => false)
    .options({ name: 'alarm-delivery', concurrency, timeoutMs: 300_000 });
  for (const kind of outgoingReads) definition.reads(kind);
  for (const kind of kinds)
    definition
      .index(kind, receiverIndex, ({ metadata, status }) =>
        (status.notifications ?? []).map(({ receiver }) => keyFor(metadata.namespace, receiver)),
      )
      .watches(kind, ({ metadata, status }) =>
        (status.notifications ?? [])
          .filter((notification) => hasUnsent([notification]))
          .map(({ receiver }) => keyFor(metadata.namespace, receiver)),
      );
  return definition.reconcileKey(async (key, context) => {
    const { namespace = '' } = splitKey(key);
    const calls = busy.get(namespace) ?? 0;
    if (calls >= mostOfNamespace) return { requeueAfterMs: busyMs };
    busy.set(namespace, calls + 1);
    try {
      return await deliver(key, context, { allowed, send, unwritten });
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

interface Means {
  allowed: DeliveryOptions['allowed'];
  send: Send;
  /** Attempts by receiver that no status says yet, as the API server could not be reached: what was told is not told again. */
  unwritten: Map<string, Attempt>;
}

interface Attempt {
  told: readonly Told[];
  outcome: Outcome;
  atMs: number;
}

async function deliver(
  key: string,
  context: ReconcileContext,
  { allowed, send, unwritten }: Means,
): Promise<Result | undefined> {
  const { cache, client, clock, signal } = context;
  const { namespace = '', name: receiver } = splitKey(key);
  const before = unwritten.get(key);
  if (!before) {
    const all = kinds.flatMap((kind) =>
      cache(kind)
        .by(receiverIndex, key)
        .flatMap((object) => toldOf(object, receiver)),
    );
    const { pending, waitMs } = decideDelivery(all, clock.now());
    // Objects that are being deleted may wait, and name it no more: they hold up no others.
    const told = pending.filter(({ object }) => receiverIn(object, receiver));
    const known = told[0] && receiverIn(told[0].object, receiver);
    if (!known) return undefined;
    if (waitMs > 0) return { requeueAfterMs: waitMs };
    const way = {
      namespace,
      client,
      signal,
      nowMs: clock.now(),
      outgoing: outgoing({ namespace, allowed }, context),
    };
    const outcome: Outcome = await send(known, messageOf(told), way).then(
      (error) => ({ isSent: true, error }),
      (thrown: unknown) => ({ isSent: false, error: wordsOf(wordsOfError(thrown)) }),
    );
    // That was no fault of the receiver.
    if (!outcome.isSent && signal.aborted) return undefined;
    unwritten.set(key, { told, outcome, atMs: clock.now() });
  }
  await noteAttempt(unwritten.get(key)!, client);
  unwritten.delete(key);
  // What came meanwhile.
  return before && { requeueAfterMs: busyMs };
}

function toldOf(object: Alarmed, receiver: string): Told[] {
  return (object.status.notifications ?? [])
    .filter((notification) => notification.receiver === receiver)
    .map((notification) => ({ object, notification }));
}

function receiverIn({ spec }: Alarmed, key: string): Receiver | undefined {
  return (spec.notify ?? []).flatMap(receiversOf).find((named) => named.key === key)?.receiver;
}

const writesAtOnce = 16;

async function noteAttempt(attempt: Attempt, client: Client): Promise<void> {
  const objects = new Set(attempt.told.map(({ object }) => object)).values();
  const write = async (): Promise<void> => {
    for (const object of objects) await noteIn(object, attempt, client);
  };
  await Promise.all(Array.from({ length: writesAtOnce }, write));
}

/** Others write the same status: over what there is now, until it is in. */
async function noteIn(object: Alarmed, { told, outcome, atMs }: Attempt, client: Client): Promise<void> {
  const resource = kinds.find(({ kind }) => kind === object.kind)!;
  const own = told.filter((each) => each.object === object).map(({ notification }) => notification);
  const isMeant = (each: Notification): boolean =>
    each.state === 'Pending' && own.some(({ id, receiver }) => id === each.id && receiver === each.receiver);
  for (let live: Alarmed | undefined = object; live && live.metadata.uid === object.metadata.uid; ) {
    const notifications: Notification[] = (live.status.notifications ?? []).map((each) =>
      isMeant(each) ? afterAttempt(each, outcome, atMs) : each,
    );
    const next: Alarmed = { ...live, status: { ...live.status, notifications } };
    if (await isWritten(() => client.updateStatus(resource, next))) return;
    live = await client.get(resource, object.metadata).catch(undefinedIfNotFound);
  }
}
