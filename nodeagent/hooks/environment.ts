/**
 * Builds the container's environment. Later sources override earlier ones: the image, Service variables, the
 * task's identity and node, and finally the container's `envFrom` and `env`.
 */

import { isKubernetesPod } from '../../api/kinds/pods/pod-owner.ts';
import type { Service } from '../../api/kinds/resources.ts';
import type { EnvVariable } from '../../api/kinds/tasks/task-environment.ts';
import { listeningPort } from '../../api/kinds/tasks/task-request.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { messageOf } from '../../lib/errors.ts';
import { memberVariables } from '../distributed/members.ts';
import { containerHostName } from '../dns/container-host-name.ts';
import { executorVariables } from '../executors/executor-environment.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { hasApiAccess } from '../volumes/api-access.ts';
import { referredValue, variablesFrom } from './config-variables.ts';
import { fieldValue, resourceValue } from './downward-values.ts';
import { defaultPathOf } from './engines.ts';
import type { Start, StartHook } from './hook.ts';
import { outputVariables } from './outputs.ts';
import { serviceVariables, variableName } from './service-variables.ts';
import { TextBudget, withVariables } from './variable-references.ts';

export const environmentHook: StartHook = async (start) => {
  const { container, imageConfig, record, node, spec, volumes } = start;
  const variables = new Map<string, string>([['PATH', defaultPathOf(start)]]);
  if (container.tty) variables.set('TERM', 'xterm');
  for (const entry of imageConfig.Env ?? []) {
    const at = entry.indexOf('=');
    if (at > 0) variables.set(entry.slice(0, at), entry.slice(at + 1));
  }
  const api = apiService(node);
  for (const [name, value] of Object.entries(variablesOfServices(start, api))) variables.set(name, value);
  for (const [name, value] of Object.entries(ownVariables(record, container, node)))
    variables.set(name, value);
  for (const [name, value] of Object.entries(outputVariables(start))) variables.set(name, value);
  if (start.members)
    for (const [name, value] of Object.entries(memberVariables(record.task.spec, start.members)))
      variables.set(name, value);
  const directory = container.workingDir ?? '/';
  for (const [name, value] of Object.entries(executorVariables(record, { node: node.name, directory })))
    variables.set(name, value);
  for (const [name, value] of Object.entries(variablesOfApi(start, api))) variables.set(name, value);
  const budget = new TextBudget();
  try {
    for (const [name, value] of await variablesFrom(container, volumes, budget)) variables.set(name, value);
    for (const variable of container.env ?? []) {
      const value = isReference(variable)
        ? await referredValue(variable, volumes, budget)
        : textOf(variable, start, { variables, budget });
      if (value !== undefined) variables.set(variable.name, value);
    }
  } catch (error) {
    const message = messageOf(error);
    return { reason: 'CreateContainerConfigError', message };
  }
  spec.env = [...variables].map(([name, value]) => `${name}=${value}`);
  return undefined;
};

/**
 * Returns environment variables that tell a container where to find Services. The task's `enableServiceLinks`
 * field selects which ones:
 * - false: none.
 * - unset: the host and ports of each Service in the task's namespace, such as WEB_SERVICE_HOST.
 * - true: the same, plus Docker link variables such as WEB_PORT, and variables for the `kubernetes` Service.
 *
 * The field defaults to true for a task created through the Pod API, as in Kubernetes. A Gantry Task has no
 * default.
 */
function variablesOfServices({ node, record }: Start, api: readonly Service[]): Record<string, string> {
  const { enableServiceLinks } = record.task.spec;
  if (enableServiceLinks === false) return {};
  const services = node.linkedServices?.(record.task.metadata.namespace ?? '') ?? [];
  if (enableServiceLinks === undefined) return serviceVariables(services, { withLinks: false });
  return serviceVariables([...api, ...services], { withLinks: true });
}

/**
 * Returns the KUBERNETES_* variables of a task that has a service account, as every Pod does. They do not depend on
 * `enableServiceLinks` or `automountServiceAccountToken`, because a Pod may mount a token of its own.
 *
 * A Pod gets the address of the Service, because programs combine its port with the name `kubernetes.default.svc`.
 * Gantry's own tasks, and Pods on a node without cluster IPs, get the address of the API server itself.
 */
function variablesOfApi({ node, record }: Start, api: readonly Service[]): Record<string, string> {
  const { serviceAccountName, enableServiceLinks } = record.task.spec;
  if (serviceAccountName === undefined || !hasApiAccess(node, { serviceAccountName })) return {};
  const [ofService, direct] = [serviceVariables(api, { withLinks: true }), node.apiAccess?.variables];
  // Only the Pod API and the workload controllers give `enableServiceLinks` a default.
  const isPod = enableServiceLinks !== undefined && isKubernetesPod(record.task);
  return isPod ? { ...direct, ...ofService } : { ...ofService, ...direct };
}

/** Returns the Service `kubernetes`, or nothing if the node does not forward cluster IPs. */
function apiService(node: Start['node']): Service[] {
  return (node.linkedServices?.('default') ?? []).filter(({ metadata }) => metadata.name === 'kubernetes');
}

/**
 * Returns the environment variables that can be resolved without an API request. Variables from ConfigMaps
 * and Secrets are left out. The kubelet also leaves them out when it expands probe commands.
 */
export function plainVariables(start: ContainerContext): ReadonlyMap<string, string> {
  const variables = new Map(Object.entries(ownVariables(start.record, start.container, start.node)));
  const budget = new TextBudget();
  for (const variable of start.container.env ?? [])
    if (isReference(variable)) variables.delete(variable.name);
    else variables.set(variable.name, textOf(variable, start, { variables, budget }));
  return variables;
}

type ContainerContext = Pick<Start, 'record' | 'node' | 'container'>;

function isReference({ valueFrom }: EnvVariable): boolean {
  return (valueFrom?.configMapKeyRef ?? valueFrom?.secretKeyRef) !== undefined;
}

function textOf(
  { name, value, valueFrom }: EnvVariable,
  { record, node, container }: ContainerContext,
  { variables, budget }: { variables: ReadonlyMap<string, string>; budget: TextBudget },
): string {
  const { fieldRef, resourceFieldRef } = valueFrom ?? {};
  if (fieldRef) {
    const text = fieldValue(fieldRef, record, node);
    budget.spend(text.length, `variable ${name}`);
    return text;
  }
  if (!resourceFieldRef) return withVariables(value, variables, budget);
  return resourceValue(resourceFieldRef, record, { node, ownContainer: container.name });
}

export function ownVariables(
  { task }: Pick<TaskRecord, 'task'>,
  { ports = [] }: Pick<Container, 'ports'>,
  node: Pick<NodeFacts, 'name' | 'address' | 'secondAddress'>,
): Record<string, string> {
  const { metadata, spec } = task;
  const first = ports[0];
  return {
    HOSTNAME: containerHostName(task),
    GANTRY_TASK_NAME: metadata.name,
    GANTRY_TASK_NAMESPACE: metadata.namespace ?? '',
    GANTRY_TASK_UID: metadata.uid ?? '',
    GANTRY_TASK_INDEX: `${spec.index ?? 0}`,
    GANTRY_TASK_ATTEMPT: `${spec.attempt ?? 0}`,
    GANTRY_NODE_NAME: node.name,
    GANTRY_NODE_ADDRESS: node.address,
    ...(node.secondAddress === undefined ? {} : { GANTRY_NODE_SECOND_ADDRESS: node.secondAddress }),
    ...(spec.job === undefined ? {} : { GANTRY_JOB_NAME: spec.job }),
    ...(first ? { PORT: `${listeningPort(first, spec)}` } : {}),
    ...Object.fromEntries(
      ports.flatMap((port) =>
        port.name === undefined ? [] : [[`PORT_${variableName(port.name)}`, `${listeningPort(port, spec)}`]],
      ),
    ),
  };
}
