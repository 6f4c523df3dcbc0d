/**
 * Computes the desired endpoints of a Service from the current state of its tasks. Pure functions.
 *
 * Every task that has an address and has not terminated becomes an endpoint, with these conditions:
 * - ready: the task is Ready, is not being deleted, and has not been superseded by a ready replacement.
 * - serving: the task is Ready, even if it is being deleted.
 * - terminating: the task is being deleted.
 */

import { tasksWithReadyReplacement } from '../../../api/kinds/disruptions/surge-replacement.ts';
import { isOfWorkload } from '../../../api/kinds/pods/pod-owner.ts';
import type { EndpointSlice, Endpoints, Service, Task } from '../../../api/kinds/resources.ts';
import type { Endpoint, EndpointPort } from '../../../api/kinds/services/endpoint-slice.ts';
import type { EndpointAddress } from '../../../api/kinds/services/endpoints.ts';
import { ownPortsOf } from '../../../api/kinds/services/task-names.ts';
import { targetPortNumber } from '../../../api/kinds/tasks/target-port.ts';
import { memberHostName, taskAddress } from '../../../api/kinds/tasks/task-address.ts';
import { isReadyEndpoint, isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { matchesLabels, requirementsOf } from '../../../api/meta/label-selector.ts';
import { type Family, familyNames, familyOf } from '../../../lib/ip-address.ts';

/** Endpoints with the same ports and IP family, which can therefore share an EndpointSlice. */
export interface EndpointGroup {
  addressType: EndpointSlice['addressType'];
  ports: EndpointPort[];
  endpoints: Endpoint[];
}

/**
 * Returns the Service's endpoints, sorted by task name and grouped by port numbers. Each task appears once
 * for each IP family of the Service. A family without endpoints has one empty group, if the Service has a selector.
 *
 * `mayPublish` can exclude a port from a task's endpoint. This matters on the host network, where tasks share
 * the node's IP address, so the Service's target port could reach a task in another namespace.
 */
export function desiredEndpointGroups(
  service: Service,
  tasks: readonly Task[],
  mayPublish: (task: Task, port: EndpointPort) => boolean = () => true,
): EndpointGroup[] {
  if (!selectsTasks(service)) return [];
  const members = tasks.filter((task) => isMember(service, task));
  const { ipFamilies = ['IPv4'] } = service.spec;
  return bothFamilies
    .filter((family) => ipFamilies.includes(familyNames[family]))
    .flatMap((family) => {
      const groups = grouped(members, family, (task, address) => {
        const hostname = hasHostNameIn(service, task) ? memberHostName(task.spec) : undefined;
        return {
          ports: portsOf(service, task).filter((port) => mayPublish(task, port)),
          endpoint: { ...endpointOf(service.spec, task, address), ...(hostname ? { hostname } : {}) },
        };
      });
      return groups.length > 0 ? groups : [{ addressType: familyNames[family], ports: [], endpoints: [] }];
    });
}

/**
 * As in Kubernetes, a pod's endpoint has a `hostname` only if the pod sets one, and names the Service as its
 * subdomain. The task of a Gantry job always has one.
 */
function hasHostNameIn(service: Service, { metadata, spec }: Task): boolean {
  if (spec.job !== undefined && !isOfWorkload(metadata)) return true;
  return spec.hostname !== undefined && spec.subdomain === service.metadata.name;
}

/** Returns, by pod name, the host names that cluster DNS answers although the endpoints do not show them. */
export function hostAliasesOf(service: Service, tasks: readonly Task[]): Map<string, string> {
  return new Map(
    tasks.flatMap((task) => {
      const alias = hasHostNameIn(service, task) ? undefined : memberHostName(task.spec);
      return alias ? [[task.metadata.name, alias] as const] : [];
    }),
  );
}

const bothFamilies: readonly Family[] = [4, 6];

/**
 * Returns the endpoints of a job's tasks. Each endpoint has the task's container ports, and its hostname is
 * the task index. DNS names such as `0.web.default.task.…` resolve to these endpoints.
 */
export function desiredJobEndpointGroups(tasks: readonly Task[]): EndpointGroup[] {
  return bothFamilies.flatMap((family) =>
    grouped(tasks, family, (task, address) => ({
      ports: ownPortsOf(task),
      endpoint: { ...endpointOf({}, task, address), hostname: String(task.spec.index ?? 0) },
    })),
  );
}

/**
 * Returns the endpoints of the members of a distributed job's latest attempt. Members must find each other
 * before they can become ready, and while they save a checkpoint, so they count as ready until they exit. They
 * stay in the list even then, because a node starts a member only when it has seen all the others.
 */
export function memberEndpointGroups(tasks: readonly Task[]): EndpointGroup[] {
  const attempt = Math.max(...tasks.map(({ spec }) => spec.attempt ?? 0));
  const members = tasks.filter((task) => task.spec.attempt === attempt && hasFinalAddress(task));
  return bothFamilies.flatMap((family) =>
    groupedByPorts(members, family, (task, address) => {
      const endpoint = endpointOf({}, task, address);
      const conditions = { ...endpoint.conditions, ready: !isTerminal(task.status.phase) };
      return {
        ports: ownPortsOf(task),
        endpoint: { ...endpoint, conditions, hostname: `${task.spec.index}` },
      };
    }),
  );
}

/** A task with its own network reports the address of its node until that network is set up. */
function hasFinalAddress(task: Task): boolean {
  return task.spec.hostNetwork !== false || taskAddress(task) !== task.status.hostIP;
}

type Describe = (task: Task, address: string) => { ports: EndpointPort[]; endpoint: Endpoint };

function grouped(tasks: readonly Task[], family: Family, describe: Describe): EndpointGroup[] {
  const active = tasks.filter(({ status }) => !isTerminal(status.phase));
  return groupedByPorts(active, family, describe);
}

function groupedByPorts(tasks: readonly Task[], family: Family, describe: Describe): EndpointGroup[] {
  const groups = new Map<string, EndpointGroup>();
  const relieved = tasksWithReadyReplacement(tasks, isReadyEndpoint);
  for (const task of [...tasks].sort((left, right) => (left.metadata.name < right.metadata.name ? -1 : 1))) {
    const address = taskAddress(task, family);
    if (address === undefined) continue;
    const { ports, endpoint } = describe(task, address);
    const key = JSON.stringify(ports);
    const group = groups.get(key) ?? { addressType: familyNames[family], ports, endpoints: [] };
    const { conditions } = endpoint;
    group.endpoints.push(
      relieved.has(task) ? { ...endpoint, conditions: { ...conditions, ready: false } } : endpoint,
    );
    groups.set(key, group);
  }
  return [...groups.values()];
}

/**
 * Converts an Endpoints object to groups of endpoints for EndpointSlices. The input is the Endpoints object
 * that a user maintains by hand for a Service without a selector. Ready and not-ready addresses go into the
 * same group, as they do in an EndpointSlice.
 */
export function manualEndpointGroups({ subsets = [] }: Endpoints): EndpointGroup[] {
  return subsets.flatMap(({ addresses = [], notReadyAddresses = [], ports = [] }) => {
    const all = [
      ...addresses.map((address) => manualEndpoint(address, true)),
      ...notReadyAddresses.map((address) => manualEndpoint(address, false)),
    ];
    return bothFamilies.flatMap((family) => {
      const endpoints = all.filter((endpoint) => familyOf(endpoint.addresses[0] ?? '') === family);
      return endpoints.length === 0
        ? []
        : [
            {
              addressType: familyNames[family],
              ports: ports.map(({ name = '', ...port }) => ({ name, ...port })),
              endpoints,
            },
          ];
    });
  });
}

function manualEndpoint({ ip, ...about }: EndpointAddress, ready: boolean): Endpoint {
  return { addresses: [ip], conditions: { ready, serving: ready, terminating: false }, ...about };
}

/** A Service without a selector selects no tasks, because its endpoints are managed externally. */
function selectsTasks({ spec: { selector = {}, type } }: Service): boolean {
  return type !== 'ExternalName' && Object.keys(selector).length > 0;
}

/** Returns whether the Service selects the task. */
export function isMember(service: Service, task: Task): boolean {
  if (!selectsTasks(service) || task.metadata.namespace !== service.metadata.namespace) return false;
  return matchesLabels(requirementsOf({ matchLabels: service.spec.selector ?? {} }), task.metadata.labels);
}

export function portsOf({ spec }: Service, task: Task): EndpointPort[] {
  return (spec.ports ?? []).flatMap(
    ({ name = '', port, targetPort = port, protocol, appProtocol }): EndpointPort[] => {
      const number = targetPortNumber(task.spec, { targetPort, protocol });
      if (number === undefined) return [];
      return [{ name, protocol, port: number, ...(appProtocol === undefined ? {} : { appProtocol }) }];
    },
  );
}

function endpointOf(
  { publishNotReadyAddresses }: Pick<Service['spec'], 'publishNotReadyAddresses'>,
  { metadata, spec: taskSpec, status }: Task,
  address: string,
): Endpoint {
  const terminating = metadata.deletionTimestamp !== undefined;
  const serving = status.phase === 'Running' && isConditionTrue(status.conditions, 'Ready');
  return {
    addresses: [address],
    conditions: { ready: publishNotReadyAddresses || (serving && !terminating), serving, terminating },
    ...(taskSpec.nodeName === undefined ? {} : { nodeName: taskSpec.nodeName }),
    targetRef: {
      kind: 'Pod',
      ...(metadata.namespace === undefined ? {} : { namespace: metadata.namespace }),
      name: metadata.name,
      ...(metadata.uid === undefined ? {} : { uid: metadata.uid }),
    },
  };
}
