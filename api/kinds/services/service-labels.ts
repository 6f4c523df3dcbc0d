/** Labels by which EndpointSlices say whose they are, and what else agents read of services. Apart from the schemas, for clients. */
import type { ObjectMeta } from '../../meta/object-meta.ts';

/** On every slice: the service it is of. */
export const serviceNameLabel = 'kubernetes.io/service-name';
/** On every slice: who keeps it. */
export const managedByLabel = 'endpointslice.kubernetes.io/managed-by';
/** Slices of this manager are the endpoints controller's alone. */
export const endpointsManager = 'endpointslice-controller.gantry.dev';

/** Annotation of the Service `kubernetes`: the range that addresses of services are allotted from, `10.96.0.0/16`. */
export const serviceRangeAnnotation = 'gantry.dev/service-range';
/** The same for IPv6, where services can have addresses of both families. */
export const ipv6RangeAnnotation = 'gantry.dev/service-range-ipv6';

/** Annotation of a service: jobs behind it that may have no tasks, `web,web-next`. Who connects wakes them. Kept by a controller. */
export const wakesAnnotation = 'gantry.dev/wakes';

/** Those that it names, as `namespace/name`. */
export function wokenJobs({ namespace, annotations }: ObjectMeta): string[] {
  const jobs = annotations?.[wakesAnnotation];
  return jobs ? jobs.split(',').map((job) => `${namespace}/${job}`) : [];
}

const endpointsManagerLabel = 'endpoints.kubernetes.io/managed-by';
/** On Endpoints that nobody has written. */
export const computedLabels = { [endpointsManagerLabel]: 'endpoint-controller' };
export const isWritten = ({ labels }: ObjectMeta): boolean => labels?.[endpointsManagerLabel] === undefined;
