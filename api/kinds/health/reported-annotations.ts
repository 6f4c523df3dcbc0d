/** The annotations in which Gantry keeps state on objects of Kubernetes' kinds, whose status has no room for it. */

import { lastBackupAnnotation } from '../backups/backup-names.ts';
import {
  certificateStatusAnnotation,
  challengeAnnotation,
  renewalPendingAnnotation,
} from '../certificates/certificate-names.ts';
import { imagePinsAnnotation } from '../images/image-pins.ts';
import { hostClaimsAnnotation } from '../networking/host-claims.ts';
import {
  certificateExpiryAnnotation,
  certificateExpiryTimeAnnotation,
  problemsAnnotation,
  readyBackendsAnnotation,
  takenHostsAnnotation,
} from '../services/ingress-columns.ts';
import { announcingNodeAnnotation } from '../services/load-balancer.ts';
import { requestsFailingAnnotation } from '../services/request-failure.ts';
import { scaleFromZeroJobsAnnotation } from '../services/service-labels.ts';
import { heldByAnnotation } from '../storage/claim-hold.ts';
import { encryptedAnnotation } from '../storage/encrypted-volume.ts';
import { replicasAnnotation } from '../storage/shared-storage.ts';
import { unobservedAnnotation } from '../storage/unobserved-volume.ts';
import { unconfirmedAnnotation } from '../storage/volume-names.ts';
import {
  grownFromAnnotation,
  sizeLimitAnnotation,
  usedBytesAnnotation,
  usedInodesAnnotation,
  volumeNodeAnnotation,
} from '../storage/volume-size.ts';
import { submitterAnnotation } from '../tasks/attribution.ts';

/** What controllers report on Ingresses, Gateways and routes, and who submitted a workload. */
const reported: ReadonlySet<string> = new Set([
  readyBackendsAnnotation,
  certificateExpiryAnnotation,
  certificateExpiryTimeAnnotation,
  certificateStatusAnnotation,
  problemsAnnotation,
  renewalPendingAnnotation,
  requestsFailingAnnotation,
  submitterAnnotation,
  takenHostsAnnotation,
]);

/** The state on objects that users create. The API server hides it from most clients. */
export const stateAnnotations: ReadonlySet<string> = new Set([
  ...reported,
  announcingNodeAnnotation,
  challengeAnnotation,
  encryptedAnnotation,
  grownFromAnnotation,
  heldByAnnotation,
  hostClaimsAnnotation,
  imagePinsAnnotation,
  lastBackupAnnotation,
  replicasAnnotation,
  scaleFromZeroJobsAnnotation,
  sizeLimitAnnotation,
  unconfirmedAnnotation,
  unobservedAnnotation,
  usedBytesAnnotation,
  usedInodesAnnotation,
  volumeNodeAnnotation,
]);

type Annotations = Record<string, string>;

/** Separates the annotations that are really status from those that are part of the desired state. */
export function splitAnnotations(annotations: Annotations = {}): Record<'reported' | 'desired', Annotations> {
  const entries = Object.entries(annotations);
  return {
    reported: Object.fromEntries(entries.filter(([name]) => reported.has(name))),
    desired: Object.fromEntries(entries.filter(([name]) => !reported.has(name))),
  };
}
