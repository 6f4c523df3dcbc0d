/** Turns the template of a distributed job into the spec of one member. Pure functions. */
import type { Distributed } from '../../../../api/kinds/jobs/distributed.ts';
import { jobNameLabel } from '../../../../api/kinds/jobs/job-labels.ts';
import { desiredTaskCount } from '../../../../api/kinds/jobs/job-state.ts';
import { hostnameLabel, leaderPortName } from '../../../../api/kinds/names.ts';
import type { Job, Task } from '../../../../api/kinds/resources.ts';
import { gpuMilli, wholeDevice } from '../../../../api/kinds/tasks/devices.ts';
import { memberHostName } from '../../../../api/kinds/tasks/task-address.ts';
import type { Container, ContainerPort, TemplateSpec } from '../../../../api/kinds/tasks/task-spec.ts';
import { resourceAmounts } from '../../../../api/meta/quantity.ts';

/** PyTorch's default port. */
const usualLeaderPort = 29_500;

/** Returns the fields in which the member with this index differs from `template`. */
export function memberFields(job: Job, template: TemplateSpec, index: number): Partial<Task['spec']> {
  const { distributed } = job.spec;
  const [first, ...others] = template.containers;
  if (!distributed || !first) return {};
  const { onePerNode, launcher, processesPerMember = Math.max(1, wholeGpus(first)) } = distributed;
  const ports = [...(first.ports ?? []), leaderPort(template)];
  return {
    distributed: { members: desiredTaskCount(job), processesPerMember, ...(launcher ? { launcher } : {}) },
    hostname: memberHostName({ job: job.metadata.name, index } as Task['spec'])!,
    ...(index === 0 ? { containers: [{ ...leaderContainer(first, distributed), ports }, ...others] } : {}),
    ...(onePerNode ? { affinity: apartFromMembers(job, template) } : {}),
  };
}

/** Returns the first container of the leader, given the first container of the template. */
function leaderContainer(container: Container, { leader = {} }: Distributed): Container {
  const { command, args = command ? [] : container.args, env = [] } = leader;
  const inherited = (container.env ?? []).filter(({ name }) => !env.some((own) => own.name === name));
  return {
    ...container,
    ...(command ? { command } : {}),
    ...(args ? { args } : {}),
    ...(env.length > 0 ? { env: [...inherited, ...env] } : {}),
  };
}

function wholeGpus({ resources }: Container): number {
  return Object.entries(resourceAmounts(resources.requests)).reduce((sum, [name, amount]) => {
    if (name === gpuMilli) return sum + Math.floor(amount / wholeDevice);
    return name.endsWith('/gpu') ? sum + amount : sum;
  }, 0);
}

/** On the host network the leader gets any free port, so that several leaders can share a node. */
function leaderPort({ containers, initContainers = [], hostNetwork = true }: TemplateSpec): ContainerPort {
  const declared = [...containers, ...initContainers].flatMap(({ ports = [] }) => ports);
  let containerPort = usualLeaderPort;
  while (declared.some((port) => port.containerPort === containerPort)) containerPort++;
  return { name: leaderPortName, containerPort, protocol: 'TCP', ...(hostNetwork ? { hostPort: 0 } : {}) };
}

function apartFromMembers(
  { metadata }: Job,
  { affinity }: TemplateSpec,
): NonNullable<TemplateSpec['affinity']> {
  const { podAntiAffinity } = affinity ?? {};
  const term = {
    labelSelector: { matchLabels: { [jobNameLabel]: metadata.name } },
    topologyKey: hostnameLabel,
  };
  const terms = [...(podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []), term];
  return {
    ...affinity,
    podAntiAffinity: { ...podAntiAffinity, requiredDuringSchedulingIgnoredDuringExecution: terms },
  };
}
