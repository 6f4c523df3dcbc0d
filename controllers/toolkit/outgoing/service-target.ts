/**
 * Resolves a Service name to one of its ready tasks. This is needed because the control plane's machine does
 * not use the cluster DNS.
 */
import { EndpointSlice, Service, Task } from '../../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../../api/kinds/services/service-labels.ts';
import { trafficShareOf } from '../../../api/kinds/services/traffic-share.ts';
import { targetPortNumber } from '../../../api/kinds/tasks/target-port.ts';
import { taskAddress } from '../../../api/kinds/tasks/task-address.ts';
import { isServing } from '../../../api/kinds/tasks/task-phase.ts';
import { listeningPort } from '../../../api/kinds/tasks/task-request.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Caches } from '../../../client/controller.ts';
import { isMember } from '../../networking/endpoints/desired-endpoints.ts';

export interface Target {
  address: string;
  port: number;
  /**
   * Whether one of the target task's containers declares this port. This matters for a task on the host
   * network, whose address is its node's address. The control plane normally refuses to connect to a node's
   * address, but makes an exception for a declared port.
   */
  isDeclared: boolean;
  service: Service;
  task: Task;
}

/**
 * Resolves `NAME` (in the caller's namespace) or `NAME.NAMESPACE.svc`. Returns undefined if the host is not a
 * Service name. Throws ApiError if the Service or port does not exist, or if no task is ready.
 */
export function serviceTarget(
  { host, port }: { host: string; port: number },
  { namespace, cache, preferredTasks = [] }: Caches & { namespace: string; preferredTasks?: readonly Task[] },
): Target | undefined {
  const [, name = '', other = namespace] =
    /^([0-9-]*[a-z][a-z0-9-]*)(?:\.([a-z0-9-]+)\.svc(?:\.cluster\.local)?)?\.?$/.exec(host) ?? [];
  if (name === '' || /^localhost\.?$/.test(host)) return undefined;
  const service = cache(Service).get({ namespace: other, name });
  const wanted = service?.spec.ports?.find((each) => each.port === port);
  if (!service || !wanted)
    throw new ApiError('NotFound', `Service ${other}/${name} does not exist or has no port ${port}`);
  const { targetPort = port, protocol } = wanted;
  for (const task of [...(other === namespace ? preferredTasks : []), ...candidatesFor(service, { cache })]) {
    if (!isMember(service, task) || !isServing(task)) continue;
    const address = taskAddress(task);
    const number = targetPortNumber(task.spec, { targetPort, protocol });
    if (address === undefined || number === undefined) continue;
    return { address, port: number, isDeclared: listensAt(task, number), service, task };
  }
  throw new ApiError('ServiceUnavailable', `Service ${other}/${name} has no ready endpoints`);
}

/** Orders the tasks to try. Tasks with a limited share of traffic come last, or are left out if the limit is strict. */
function candidatesFor({ metadata: { namespace, name } }: Service, { cache }: Caches): Task[] {
  const shares = new Map(
    cache(EndpointSlice)
      .list(namespace)
      .filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === name)
      .flatMap(({ endpoints }) =>
        endpoints.map((one) => [one.targetRef?.name, trafficShareOf(one)] as const),
      ),
  );
  const tasks = cache(Task).list(namespace);
  return [
    ...tasks.filter(({ metadata }) => !shares.get(metadata.name)),
    ...tasks.filter(({ metadata }) => shares.get(metadata.name)?.isStrict === false),
  ];
}

/**
 * Returns the cluster IP through which a target with its own address can be reached. Returns undefined for a
 * task on the host network, and for a headless Service.
 */
export function clusterIpOf({ service, task }: Target): string | undefined {
  const { clusterIP = 'None' } = service.spec;
  return clusterIP === 'None' || task.spec.hostNetwork !== false ? undefined : clusterIP;
}

/** Returns whether one of the task's containers declares this port. */
export function listensAt({ spec }: Task, port: number): boolean {
  const ports = spec.containers.flatMap((container) => container.ports ?? []);
  return ports.some((each) => listeningPort(each, spec) === port);
}
