/** Gives the objects of a project what Docker gives its containers: access to the machine, and ports on it. */
import { Job, Service } from '../../../api/kinds/resources.ts';
import { formatHostPort, hostPortsAnnotation } from '../../../api/kinds/services/host-ports.ts';
import { hostAccessAnnotation, hostAccessOf } from '../../../api/kinds/tasks/access-grant.ts';
import type { TaskSpec } from '../../../api/kinds/tasks/task.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import type { Port } from '../file/ports.ts';
import type { Project } from '../file/project.ts';
import { type ComposeObject, objectName, serviceLabel } from './compose-object.ts';

export function forLocalCluster({ object, at }: ComposeObject, project: Project): ComposeObject {
  const added = annotationsOf(object, project);
  if (!added) return { object, at };
  const annotations = { ...object.metadata.annotations, ...added };
  return { at, object: { ...object, metadata: { ...object.metadata, annotations } } };
}

function annotationsOf(object: AnyObject, project: Project): Record<string, string> | undefined {
  if (object.kind === Job.kind) {
    const access = hostAccessOf((object as Job).spec.template.spec as TaskSpec);
    return access.length > 0 ? { [hostAccessAnnotation]: JSON.stringify(access) } : undefined;
  }
  const entries = publishedThrough(object, project).flatMap(
    ({ at, hostIp: ip, published, target, protocol }) => {
      if (protocol !== 'sctp')
        return formatHostPort({ ip, hostPort: published ?? 0, servicePort: published ?? target, protocol });
      project.warn(at, 'an SCTP port is not published on localhost, only at the address of its Service');
      return [];
    },
  );
  return entries.length > 0 ? { [hostPortsAnnotation]: entries.join() } : undefined;
}

/** Returns the entries of `ports` that the object serves, if it is a Service for published ports. */
export function publishedThrough(object: AnyObject, { services }: Project): Port[] {
  if (object.kind !== Service.kind) return [];
  const { metadata, spec } = object as Service;
  if (spec.clusterIP === 'None') return [];
  const service = services.find(({ name }) => objectName(name) === metadata.labels?.[serviceLabel]);
  return (service?.ports ?? []).filter(
    ({ hostIp = '::', target, published = target, protocol }) =>
      ['::', '0.0.0.0'].includes(hostIp) === (spec.type === 'LoadBalancer') &&
      spec.ports?.some(
        (port) => port.port === published && (port.protocol ?? 'TCP') === protocol.toUpperCase(),
      ),
  );
}
