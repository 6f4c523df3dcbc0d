/**
 * Labels and annotations of Services and EndpointSlices. Separate from the schemas so that clients need not
 * load those.
 */
import type { ObjectMeta } from '../../meta/object-meta.ts';

/** The EndpointSlice label that names its Service. */
export const serviceNameLabel = 'kubernetes.io/service-name';
/** The label that names the controller that manages an EndpointSlice. */
export const managedByLabel = 'endpointslice.kubernetes.io/managed-by';
/**
 * The value of the managed-by label on the EndpointSlices that Gantry's endpoints controller manages. The
 * controller treats every slice with this value as its own.
 */
export const endpointsManager = 'endpointslice-controller.gantry.dev';

/** Annotation on the Service `kubernetes`, set by the API server. The CIDR of the cluster IPs. */
export const serviceRangeAnnotation = 'gantry.dev/service-range';
/** Annotation on the Service `kubernetes`, set by the API server. The IPv6 Service CIDR of a dual-stack cluster. */
export const ipv6RangeAnnotation = 'gantry.dev/service-range-ipv6';

/**
 * Annotation on Service, set by the horizontal autoscaler. The jobs behind the Service that may be scaled to zero,
 * such as `web,web-next`. A connection to the Service scales them up again.
 */
export const scaleFromZeroJobsAnnotation = 'gantry.dev/wakes';

/** Returns the jobs that a connection to the Service scales up from zero, as `namespace/name`. */
export function wokenJobs({ namespace, annotations }: ObjectMeta): string[] {
  const jobs = annotations?.[scaleFromZeroJobsAnnotation];
  return jobs ? jobs.split(',').map((job) => `${namespace}/${job}`) : [];
}

const endpointsManagerLabel = 'endpoints.kubernetes.io/managed-by';
/** The labels that mark an Endpoints object as computed by Gantry, rather than written by a user. */
export const computedLabels = { [endpointsManagerLabel]: 'endpoint-controller' };
export const isUserManaged = ({ labels }: ObjectMeta): boolean =>
  labels?.[endpointsManagerLabel] === undefined;
