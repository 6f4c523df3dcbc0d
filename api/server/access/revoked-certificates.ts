/**
 * Rejects revoked client certificates and closes their open connections. The revocation list is read from the
 * watch cache.
 */

import type { Clock, Timer } from '../../../lib/clock.ts';
import { credentialsRecord, type RecordData } from '../../kinds/access/credentials-record.ts';
import { Revocations, revokedMessage } from '../../kinds/access/revocations.ts';
import { names } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { ClientConnections } from '../../meta/certificates/client-connections.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import type { Authenticator } from './authenticate.ts';

export const credentialsKey = `${credentialsRecord.namespace}/${credentialsRecord.name}`;

const none = new Revocations();
/**
 * How long the API server waits before it closes connections that use a revoked certificate. Administrators
 * may revoke their own certificate, and the delay lets them receive the response.
 */
const closeAfterMs = 1000;

function revocationsIn(cache: WatchCache): Revocations {
  return cache.kind(names.ConfigMap).get(credentialsKey)?.fact(readRevocations) ?? none;
}

function readRevocations({ data }: AnyObject): Revocations {
  return new Revocations(data as RecordData | undefined);
}

/** Wraps an authenticator so that it rejects revoked client certificates. */
export function withoutRevoked(authenticator: Authenticator, cache: WatchCache): Authenticator {
  return {
    authenticate(credentials) {
      const revocation = credentials.certificate && revocationsIn(cache).of(credentials.certificate);
      if (revocation) throw new ApiError('Unauthorized', revokedMessage(revocation));
      return authenticator.authenticate(credentials);
    },
  };
}

/**
 * Calls `onChange` whenever the ConfigMap that records revoked certificates and credential rotations may have
 * changed. Returns a function that unsubscribes.
 */
export function onCredentialsChange(cache: WatchCache, onChange: () => void): () => void {
  return cache.kind(names.ConfigMap).subscribe({
    onEvent: ({ object }) => {
      if (object.key === credentialsKey) onChange();
    },
    onReset: onChange,
  });
}

/**
 * Watches for revoked client certificates, and closes the connections that use them. This terminates the
 * client's watches, log streams and other streams.
 */
export function closeRevokedConnections(
  { cache, clock }: { cache: WatchCache; clock: Clock },
  listeners: readonly { connections: ClientConnections }[],
): { stop(): Promise<void> } {
  let timer: Timer | undefined;
  const close = (): void => {
    timer = undefined;
    const revocations = revocationsIn(cache);
    for (const { connections } of listeners)
      connections.closeWhere((certificate) => revocations.of(certificate) !== undefined);
  };
  const unsubscribe = onCredentialsChange(cache, () => {
    if (revocationsIn(cache).entries.size > 0) timer ??= clock.after(closeAfterMs, close);
  });
  return {
    async stop() {
      unsubscribe();
      timer?.cancel();
    },
  };
}
