/**
 * Lease (coordination.k8s.io/v1): a lock with a holder and an expiry time, used for node heartbeats and
 * leader election.
 */

import type { Static } from 'typebox';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  count,
  objectShape,
  optional,
  text,
  time,
  unsetDiffersFromEmpty,
  withDefault,
} from '../shapes.ts';

const leaseShape = objectShape(names.Lease, 'A Lease is a lock with a holder and an expiry time.', {
  spec: withDefault(
    closedObject({
      holderIdentity: optional(
        unsetDiffersFromEmpty(
          text('The identity of the current holder. Empty if the lease has been released.'),
        ),
      ),
      leaseDurationSeconds: optional(
        count('The number of seconds that the lease remains valid after a renewal.', { minimum: 1 }),
      ),
      acquireTime: optional(
        time('When the holder acquired the lease, in RFC 3339 format with microseconds.'),
      ),
      renewTime: optional(
        time('When the holder last renewed the lease, in RFC 3339 format with microseconds.'),
      ),
      strategy: optional(text('Removed by the API server, which has no coordinated leader election.')),
      preferredHolder: optional(text('Removed by the API server, like strategy.')),
      leaseTransitions: optional(count('The number of times that the holder has changed.')),
    }),
    {},
  ),
});

export type Lease = Static<typeof leaseShape>;

export const leaseKind = defineKind<Lease>({
  ...names.Lease,
  schema: leaseShape,
  columns: [
    nameColumn,
    textColumn('Holder', 'The current holder of the lease.', ({ spec }) => spec.holderIdentity ?? ''),
    ageColumn,
  ],
  strategy: {
    applyDefaults: ({ spec }) => {
      delete spec.strategy;
      delete spec.preferredHolder;
    },
  },
});
