/** The hostname that a task's containers see. */
import type { Task } from '../../api/kinds/tasks/task.ts';
import { taskHostName } from '../../api/kinds/tasks/task-address.ts';
import { kubernetesZone } from './zone.ts';

/** The longest hostname that Linux accepts. */
const maxLength = 64;

export function containerHostName(task: Task): string {
  const { hostnameOverride, setHostnameAsFQDN, subdomain } = task.spec;
  if (hostnameOverride !== undefined) return hostnameOverride;
  const name = taskHostName(task);
  if (!setHostnameAsFQDN || subdomain === undefined) return name;
  return `${name}.${subdomain}.${task.metadata.namespace}.svc.${kubernetesZone}`;
}

/** Returns why the kernel would reject the hostname of the task's containers, or undefined if it would not. */
export function hostNameProblem(task: Task): string | undefined {
  const name = containerHostName(task);
  if (name.length <= maxLength) return undefined;
  return `the fully qualified hostname ${name} has ${name.length} characters, but at most ${maxLength} are allowed; shorten it or remove setHostnameAsFQDN`;
}
